import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { keyed } from 'lit/directives/keyed.js';
import { english } from '../../../elements/texts/direction.ts';
import { controls, customElement, theme } from '../../../elements/index.ts';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import { LogoutController } from '../../../elements/shared/logout-controller.ts';
import { renderLogout } from '../../../elements/shared/render-logout.ts';
import { counted } from '../../../kit/words.ts';
import type { Drive } from '../drive.ts';
import type { Entry, TrashEntry } from '../types.ts';
import { Activity } from './activity.ts';
import { Arrangement } from './arrangement.ts';
import { download, moveAll, moveInto, undelete, upload, type FolderAction } from './commands.ts';
// oxlint-disable-next-line import/no-unassigned-import -- It defines an element.
import './entry-dialog.ts';
import type { DialogContext } from './entry-dialog.ts';
import { FolderController, PAGE_ENTRIES, type Listing } from './folder-controller.ts';
import { itemOfFile, readDropped } from './picked.ts';
import { renderCrumbs, renderEntries, renderTrash, type ListContext } from './render-parts.ts';
import { StatusController } from './status-controller.ts';
import { listStyles, sharedStyles } from './styles.ts';
import { TrashController } from './trash-controller.ts';
import { describeError } from './words.ts';

/** The type of a drag that started at a row. */
const ENTRY_TYPE = 'application/x-tabring-entry';

/** A thumbnail is the picture itself, so only small pictures get one. */
const THUMBNAIL_BYTES_MAX = 1e6;
const PICTURE = /\.(avif|gif|jpe?g|png|webp)$/i;

/**
 * @summary A file manager for a drive: upload, preview, play, download, move, versions and trash.
 * @event pathchange - The user has opened another folder. `path` has its path.
 * @csspart toolbar - The path and the buttons.
 * @csspart list - The table of entries.
 * @csspart activity - Progress and results of commands.
 */
@customElement('ring-drive')
export class RingDrive extends BaseElement {
  static override styles = [theme, english, controls, sharedStyles, listStyles];

  /** The result of `drive(files, name)`. */
  @property({ attribute: false }) drive: Drive | undefined;
  /** The folder that is shown. */
  @property() path = '';
  /** Set it if the service worker answers `files.url`. Films then play while they are fetched. */
  @property({ type: Boolean }) streaming = false;
  /** Extra buttons for folders. */
  @property({ attribute: false }) actions: readonly FolderAction[] = [];

  /** How many pages of entries are shown. */
  @state() private pageCount = 1;
  @state() private isInTrash = false;
  @state() private dialog: { entry: Entry | undefined; context: DialogContext } | undefined;

  readonly #folder = new FolderController(this, () => ({
    drive: this.drive,
    path: this.path,
    pageCount: this.#arrangement.needsAllEntries ? Infinity : this.pageCount,
  }));
  readonly #trash = new TrashController(this, () => (this.isInTrash ? this.drive : undefined));
  readonly #status = new StatusController(this, () => this.drive?.files);
  readonly #logout = new LogoutController(this, () => this.drive?.files.ring);
  readonly #activity = new Activity(this);
  readonly #arrangement = new Arrangement(this);
  readonly #list: ListContext = {
    arrangement: this.#arrangement,
    thumbnailOf: entry =>
      this.streaming &&
      entry.kind === 'file' &&
      entry.size <= THUMBNAIL_BYTES_MAX &&
      PICTURE.test(entry.name)
        ? this.drive?.files.url(entry.file)
        : undefined,
    safetyOf: id => this.#status.of(id),
    open: entry => (entry.kind === 'folder' ? this.#go(entry.path) : this.#openDialog(entry)),
    showDetails: entry => this.#openDialog(entry),
    onDragStart: ({ dataTransfer }, { id }) => dataTransfer?.setData(ENTRY_TYPE, id),
  };
  #dropTarget: Element | undefined;
  #polled: unknown;
  /** The control that had the focus before the current update. */
  #focused: Element | null | undefined;

  protected override willUpdate(changed: PropertyValues<this>): void {
    this.#focused = this.shadowRoot?.activeElement;
    if (!changed.has('path') && !changed.has('drive')) return;
    this.path = (this.path ?? '').replace(/^\/|\/$/g, ''); // Null after the attribute is removed.
    this.pageCount = 1;
    this.#arrangement.reset();
    this.isInTrash = false;
    this.dialog = undefined;
  }

  protected override updated(): void {
    // A control that disappears would otherwise leave the focus at the start of the page.
    if (this.#focused && !this.shadowRoot?.activeElement) this.#focusPath();
    const { entries } = this.#folder.listing;
    if (entries !== this.#polled) this.#status.poll({ onlyNew: true });
    this.#polled = entries;
  }

  protected override render(): TemplateResult {
    if (this.#logout.isForgotten) return renderLogout();
    const { drive, isInTrash } = this;
    if (!drive) return html`<p class="empty">Opening the drive…</p>`;
    const go = (path: string): void => this.#go(path);
    return html`<div
        class="drive"
        @keydown=${this.#onKeyDown}
        @dragover=${this.#onDragOver}
        @dragleave=${() => this.#markTarget(undefined)}
        @drop=${(event: DragEvent) => this.#onDrop(drive, event)}
      >
        <div class="toolbar" part="toolbar">
          ${renderCrumbs(drive.name, isInTrash ? '' : this.path, go, isInTrash ? 'Trash' : undefined)}
          <div class="buttons">
            ${isInTrash ? this.#renderTrashButtons(drive) : this.#renderButtons(drive)}
          </div>
        </div>
        ${isInTrash ? this.#renderTrash(drive) : this.#renderFolder(drive)}
        ${this.#activity.render()}
      </div>
      ${this.#renderDialog()}`;
  }

  #renderButtons(drive: Drive): TemplateResult {
    const { path } = this;
    const here: Entry = { kind: 'folder', id: '', path, name: path.split('/').at(-1) ?? '' };
    const pick = (id: string) => () => this.renderRoot.querySelector<HTMLElement>(id)?.click();
    const onPicked = ({ target }: Event): void => {
      const input = target as HTMLInputElement;
      const items = Array.from(input.files ?? [], file => itemOfFile(file));
      input.value = '';
      if (items.length > 0) void this.#activity.run(job => upload(drive, path, items, job));
    };
    return html`<button class="primary" @click=${pick('#files')}>Add files</button>
      <button @click=${pick('#folder')}>Upload folder</button>
      <button @click=${() => this.#openDialog(undefined)}>New folder</button>
      <button @click=${() => this.#activity.run(job => download(drive, here, job))}>
        Download zip
      </button>
      ${this.actions.map(
        action =>
          html`<button @click=${() => this.#activity.run(() => action.run(path))}>
            ${action.label}
          </button>`,
      )}
      <button @click=${() => (this.isInTrash = true)}>Trash</button>
      <input id="files" type="file" multiple hidden @change=${onPicked} />
      <input id="folder" type="file" webkitdirectory hidden @change=${onPicked} />`;
  }

  #renderFolder(drive: Drive): TemplateResult {
    const { entries, error } = this.#folder.listing;
    return html`${renderError(error)}
    ${entries?.length ? this.#renderTools(drive, entries) : nothing}
    ${this.#renderEntries(this.#folder.listing)}`;
  }

  #renderTools(drive: Drive, entries: readonly Entry[]): TemplateResult {
    const arrangement = this.#arrangement;
    const selected = arrangement.selectedOf(entries);
    const trash = (): void => {
      arrangement.reset();
      void this.#activity.run(job => moveAll(drive, selected, job));
    };
    return html`<div class="buttons tools">
      <input
        type="search"
        aria-label="Search this folder"
        placeholder="Search this folder"
        .value=${arrangement.search}
        @input=${({ target }: Event) => arrangement.find((target as HTMLInputElement).value)}
      />
      ${selected.length > 0 ? html`<button @click=${trash}>Delete ${counted(selected.length, 'item')}</button>` : nothing}
    </div>`;
  }

  #renderEntries({ entries, hasMore = false }: Listing): TemplateResult {
    const reading = html`<p class="empty">Reading the folder…</p>`;
    if (entries === undefined) return reading;
    if (entries === null) {
      return html`<p class="empty">
        <b>This folder does not exist</b>It may have been moved or deleted.
      </p>`;
    }
    const found = this.#arrangement.apply(entries);
    if (found.length === 0) {
      if (hasMore) return reading;
      if (entries.length > 0) return html`<p class="empty">No name contains this text.</p>`;
      return html`<p class="empty"><b>This folder is empty</b>Drop files or folders here.</p>`;
    }
    const shown = found.slice(0, this.pageCount * PAGE_ENTRIES);
    const more = html`<div class="buttons pages">
      <button @click=${() => (this.pageCount += 1)}>Show more</button>
    </div>`;
    const isReading = hasMore && this.#arrangement.needsAllEntries;
    return html`${renderEntries(shown, this.#list)}
    ${isReading ? reading : hasMore || shown.length < found.length ? more : nothing}`;
  }

  #renderTrashButtons(drive: Drive): TemplateResult | typeof nothing {
    const { entries = [], asked } = this.#trash;
    if (entries.length === 0) return nothing;

    const isAsking = asked.length > 0;
    const toggle = (): void => this.#trash.ask(isAsking ? [] : entries);
    const empty = (): void => {
      this.#trash.ask([]);
      void this.#activity.run(async () => ({
        text: `Deleted ${counted(await drive.emptyTrash({ only: asked }), 'item')} for good.`,
      }));
    };
    return html`<button id="ask" @click=${toggle}>${isAsking ? 'Keep them' : 'Empty trash'}</button>
      ${isAsking ? html`<button class="danger" @click=${empty}>Delete ${counted(asked.length, 'item')} for good</button>` : nothing}`;
  }

  #renderTrash(drive: Drive): TemplateResult {
    const { entries, error } = this.#trash;
    return html`${renderError(error)} ${this.#renderRemoved(drive, entries)}`;
  }

  #renderRemoved(drive: Drive, entries: readonly TrashEntry[] | undefined): TemplateResult {
    if (!entries) return html`<p class="empty">Reading the trash…</p>`;
    if (entries.length > 0) {
      return renderTrash(entries, ({ id }) => void this.#activity.run(() => undelete(drive, id)));
    }
    return html`<p class="empty"><b>The trash is empty</b>Deleted items stay here for 30 days.</p>`;
  }

  #renderDialog(): unknown {
    if (!this.dialog) return nothing;
    const { entry, context } = this.dialog;
    const current = this.#folder.listing.entries?.find(({ id }) => id === entry?.id) ?? entry;
    return keyed(
      context,
      html`<ring-drive-dialog .context=${context} .entry=${current}></ring-drive-dialog>`,
    );
  }

  #go(path: string): void {
    this.isInTrash = false;
    if (path === this.path) return;
    this.path = path;
    this.dispatchEvent(new Event('pathchange'));
  }

  #focusPath(): void {
    this.renderRoot.querySelector<HTMLElement>('[aria-current]')?.focus({ preventScroll: true });
  }

  #openDialog(entry: Entry | undefined): void {
    const { drive, path, streaming, actions } = this;
    if (!drive) return;
    const context: DialogContext = {
      ...{ drive, path, streaming, actions },
      run: work => void this.#activity.run(work),
      onClose: () => {
        if (this.dialog?.context === context) this.dialog = undefined;
        if (this.ownerDocument.activeElement === this.ownerDocument.body) this.#focusPath();
      },
    };
    this.dialog = { entry, context };
  }

  /** Escape cancels the question whether to empty the trash. */
  #onKeyDown(event: KeyboardEvent): void {
    if (event.key !== 'Escape' || this.#trash.asked.length === 0) return;

    // A dialog of the page around this element stays open.
    event.preventDefault();
    this.renderRoot.querySelector<HTMLElement>('#ask')?.focus();
    this.#trash.ask([]);
  }

  #onDragOver(event: DragEvent): void {
    const types = event.dataTransfer?.types ?? [];
    const folder = (event.target as Element).closest('[data-folder]');
    const hasFiles = types.includes('Files');
    if (!hasFiles && !(types.includes(ENTRY_TYPE) && folder)) return;
    event.preventDefault();
    this.#markTarget(folder ?? (event.currentTarget as Element));
  }

  #onDrop(drive: Drive, event: DragEvent): void {
    const { dataTransfer, target } = event;
    if (!dataTransfer) return;
    event.preventDefault();
    this.#markTarget(undefined);
    const path =
      (target as Element).closest<HTMLElement>('[data-folder]')?.dataset['folder'] ?? this.path;
    const id = dataTransfer.getData(ENTRY_TYPE);
    const entry = this.#folder.listing.entries?.find(each => each.id === id);
    if (dataTransfer.types.includes('Files')) {
      void this.#activity.run(job => upload(drive, path, readDropped(dataTransfer), job));
    } else if (entry && path !== entry.path && path !== this.path) {
      this.#moveDragged(drive, entry, path);
    }
  }

  /** A selected entry takes the rest of the selection with it. */
  #moveDragged(drive: Drive, entry: Entry, folder: string): void {
    const selected = this.#arrangement.selectedOf(this.#folder.listing.entries ?? []);
    if (!selected.includes(entry)) {
      return void this.#activity.run(() => moveInto(drive, entry, folder));
    }
    this.#arrangement.reset();
    const entries = selected.filter(({ path }) => path !== folder);
    void this.#activity.run(job => moveAll(drive, entries, job, folder));
  }

  #markTarget(element: Element | undefined): void {
    this.#dropTarget?.removeAttribute('data-drop');
    element?.setAttribute('data-drop', '');
    this.#dropTarget = element;
  }
}

function renderError(error: unknown): TemplateResult | typeof nothing {
  return error ? html`<p class="error" role="alert">${describeError(error)}</p>` : nothing;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-drive': RingDrive;
  }
}
