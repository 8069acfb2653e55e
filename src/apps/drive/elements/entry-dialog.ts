import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, query, state } from 'lit/decorators.js';
import { controls, customElement, theme } from '../../../elements/index.ts';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import { formatSize } from '../../../kit/words.ts';
import type { Drive } from '../drive.ts';
import { DriveError } from '../errors.ts';
import { joinPath, problemOf } from '../names.ts';
import type { Entry, FileEntry, Version } from '../types.ts';
import type { Job, Notice } from './activity.ts';
import { download, downloadByLink, moveInto, remove, type FolderAction } from './commands.ts';
import { FolderController } from './folder-controller.ts';
// oxlint-disable-next-line import/no-unassigned-import -- It defines an element.
import './preview.ts';
import { icon, renderCrumbs } from './render-parts.ts';
import { dialogStyles, sharedStyles } from './styles.ts';
import { describeError, formatTime, quoted } from './words.ts';

/** What a dialog needs of the `<ring-drive>` that shows it. */
export interface DialogContext {
  readonly drive: Drive;
  /** The folder that is listed. */
  readonly path: string;
  readonly streaming: boolean;
  readonly actions: readonly FolderAction[];
  run(work: (job: Job) => Promise<Notice | void> | void): void;
  onClose(): void;
}

/** The modal dialog of `<ring-drive>`: an entry with its commands, or without an entry the form for a new folder. */
@customElement('ring-drive-dialog')
export class EntryDialog extends BaseElement {
  static override styles = [theme, controls, sharedStyles, dialogStyles];

  @property({ attribute: false }) context!: DialogContext;
  @property({ attribute: false }) entry: Entry | undefined;
  @state() mode: 'details' | 'rename' | 'move' = 'details';
  /** The folder that the move form shows. */
  @state() target = '';
  @state() versions: readonly Version[] = [];
  @state() problem = '';
  @query('dialog') dialog!: HTMLDialogElement;

  readonly #targets = new FolderController(this, () => ({
    drive: this.mode === 'move' ? this.context.drive : undefined,
    path: this.target,
    pageCount: Infinity, // Any page may have a folder.
  }));
  #isBusy = false;

  protected override updated(changed: PropertyValues<this>): void {
    if (!this.dialog.open && changed.has('context')) this.dialog.showModal();
    if (changed.has('mode') || changed.has('target')) {
      this.renderRoot.querySelector<HTMLElement>('input, [aria-current], h2[tabindex]')?.focus();
      const input = this.renderRoot.querySelector('input');
      input?.setSelectionRange(0, input.value.replace(/(?<=.)\.\w+$/, '').length);
    }
    if (changed.has('entry') && this.entry?.kind === 'file') void this.#readVersions(this.entry);
  }

  protected override render(): TemplateResult {
    const { entry, mode } = this;
    const isWide = entry?.kind === 'file' && mode === 'details';
    const title = { details: entry?.name ?? 'New folder', rename: 'Rename', move: 'Move to' }[mode];
    return html`<dialog
      class=${isWide ? 'wide' : ''}
      aria-labelledby="title"
      @close=${() => this.context.onClose()}
    >
      <div class="head">
        <h2 id="title" tabindex=${mode === 'details' && entry ? -1 : nothing}>
          <bdi>${title}</bdi>
        </h2>
        <button @click=${() => this.dialog.close()}>Close</button>
      </div>
      ${this.#renderBody()}
      <div role="alert">${this.problem ? html`<p class="error">${this.problem}</p>` : nothing}</div>
    </dialog>`;
  }

  #renderBody(): TemplateResult {
    const { entry, mode } = this;
    if (!entry || mode === 'rename') return this.#renderNameForm(entry);
    if (mode === 'move') return this.#renderMoveForm(entry);
    const { drive, streaming, actions, path } = this.context;
    const isFile = entry.kind === 'file';
    return html`${
        isFile
          ? html`<ring-drive-preview
                .files=${drive.files}
                .entry=${entry}
                ?streaming=${streaming}
              ></ring-drive-preview>
              <p class="facts">${formatSize(entry.size)} · ${formatTime(entry.modifiedAt)}</p>`
          : nothing
      }
      <div class="buttons">
        ${this.#renderDownload(entry)}
        <button @click=${() => this.#show('rename')}>Rename</button>
        <button @click=${() => this.#show('move', path)}>Move</button>
        ${(isFile ? [] : actions).map(
          action =>
            html`<button @click=${() => this.#leave(() => action.run(entry.path))}>
              ${action.label}
            </button>`,
        )}
        <button class="danger" @click=${() => this.#leave(() => remove(drive, entry))}>
          Delete
        </button>
      </div>
      ${isFile && this.versions.length > 1 ? this.#renderVersions(entry) : nothing}`;
  }

  #renderDownload(entry: Entry): TemplateResult {
    const { drive, streaming } = this.context;
    if (entry.kind === 'file' && streaming) {
      const href = drive.files.url(entry.file, { download: entry.name });
      const onClick = (event: Event): void => {
        event.preventDefault();
        this.#leave(job => downloadByLink(drive, entry, job));
      };
      return html`<a class="button" href=${href} @click=${onClick}>Download</a>`;
    }
    return html`<button @click=${() => this.#leave(job => download(drive, entry, job))}>
      ${entry.kind === 'file' ? 'Download' : 'Download zip'}
    </button>`;
  }

  #renderVersions(entry: FileEntry): TemplateResult {
    const restore = ({ version }: Version): Promise<void> =>
      this.#attempt(async () => {
        await this.context.drive.restore(entry.path, version);
        return { text: `Restored an earlier version of ${quoted(entry.name)}.` };
      });
    return html`<h3>Earlier versions</h3>
      <ul>
        ${this.versions.slice(1).map(
          (version, i) =>
            html`<li>
              <span id="version-${i}"
                >${formatTime(version.modifiedAt)} · ${formatSize(version.size)}</span
              >
              <button aria-describedby="version-${i}" @click=${() => restore(version)}>
                Restore
              </button>
            </li>`,
        )}
      </ul>`;
  }

  #renderNameForm(entry: Entry | undefined): TemplateResult {
    const onSubmit = (event: SubmitEvent): void => {
      event.preventDefault();
      const name = this.renderRoot.querySelector('input')?.value.trim() ?? '';
      void this.#attempt(() => this.#applyName(entry, name));
    };
    return html`<form @submit=${onSubmit}>
      <label>Name <input required autocomplete="off" value=${entry?.name ?? ''} /></label>
      <button class="primary">${entry ? 'Rename' : 'Create'}</button>
    </form>`;
  }

  async #applyName(entry: Entry | undefined, name: string): Promise<Notice> {
    const { drive } = this.context;
    // A slash in the name would make it a path.
    const problem = problemOf(name);
    if (problem) throw new DriveError('invalid-name', problem);
    const path = joinPath(this.context.path, name);
    if (entry) return { text: `Renamed to ${quoted((await drive.move(entry.path, path)).name)}.` };
    if (await drive.stat(path)) throw new DriveError('exists', `${quoted(name)} already exists`);
    return { text: `Created ${quoted((await drive.mkdir(path)).name)}.` };
  }

  #renderMoveForm(entry: Entry): TemplateResult {
    const { drive, path } = this.context;
    const { entries } = this.#targets.listing;
    const folders = entries?.filter(({ kind, id }) => kind === 'folder' && id !== entry.id) ?? [];
    const go = (target: string): void => this.#show('move', target);
    return html`${renderCrumbs(drive.name, this.target, go)}
      <ul class="targets">
        ${folders.map(
          folder =>
            html`<li>
              <button class="name" @click=${() => go(folder.path)}>
                ${icon('folder')}<bdi>${folder.name}</bdi>
              </button>
            </li>`,
        )}
        ${entries && folders.length === 0 ? html`<li class="facts">No folders here.</li>` : nothing}
      </ul>
      <button
        class=${this.target === path ? '' : 'primary'}
        ?disabled=${this.target === path}
        @click=${() => this.#attempt(() => moveInto(drive, entry, this.target))}
      >
        Move here
      </button>`;
  }

  #show(mode: this['mode'], target = ''): void {
    Object.assign(this, { mode, target, problem: '' });
  }

  /** Closes the dialog, and runs a command in the list's activity bar. */
  #leave(work: Parameters<DialogContext['run']>[0]): void {
    this.dialog.close();
    this.context.run(work);
  }

  /** Runs a command while the dialog stays open, so that the user can correct the input after an error. */
  async #attempt(work: () => Promise<Notice>): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      const notice = await work();
      this.#leave(async () => notice);
    } catch (error) {
      if (this.dialog.open) this.problem = describeError(error);
      else this.context.run(() => Promise.reject(error));
    } finally {
      this.#isBusy = false;
    }
  }

  async #readVersions({ path }: FileEntry): Promise<void> {
    try {
      this.versions = await this.context.drive.versions(path);
    } catch (error) {
      if (this.mode === 'details') this.problem = describeError(error);
    }
  }
}
