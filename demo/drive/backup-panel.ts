import { html, nothing, type TemplateResult } from 'lit';
import { state } from 'lit/decorators.js';
import type { Backup, BackupFolder, SaveProgress, Snapshot } from 'tabring/backup';
import { zip, type ItemFailure } from 'tabring/drive';
import { describeError, formatSize, saveStream } from 'tabring/drive/elements';
import { countFiles, formatTime, Panel } from './panel.ts';

/** Creates or opens a backup account, saves folders, and restores snapshots. */
export class BackupPanel extends Panel {
  @state() backup: Backup | undefined;
  /** Shown once, after the account was created. */
  @state() passphrase = '';
  @state() snapshots: readonly Snapshot[] = [];
  /** The snapshot whose deletion waits for confirmation. */
  @state() doomed = '';

  /** Saves a folder of the drive. */
  saveFolder(path: string): void {
    this.scrollIntoView({ block: 'nearest' });
    if (this.backup && this.drive) return this.#save(this.nameOf(path), this.drive.readAll(path));
    this.said = 'Create or open an account first. Then select “Back up” again.';
    this.querySelector('input')?.focus();
  }

  protected override render(): TemplateResult {
    return html`${this.backup ? this.#renderAccount(this.backup) : this.#renderForm()}
    ${this.renderJob()}`;
  }

  #renderForm(): TemplateResult {
    return html`<p class="hint">
        <b>A backup needs three browsers online:</b> this one, and two others that keep it but
        cannot read it. Tabs of one browser count once. A new account gets a generated passphrase,
        which restores the backup in any browser of this network.
      </p>
      <form @submit=${this.#onSubmit}>
        <label
          >Account <input name="account" required maxlength="100" autocomplete="username"
        /></label>
        <label
          >Passphrase, to open an account
          <input name="passphrase" type="password" autocomplete="current-password"
        /></label>
        <div class="buttons">
          <button class="button quiet" ?disabled=${!this.drive}>Open account</button>
          <button class="button quiet" name="create" ?disabled=${!this.drive}>
            Create account
          </button>
        </div>
      </form>`;
  }

  #onSubmit(event: SubmitEvent): void {
    event.preventDefault();
    const fields = new FormData(event.target as HTMLFormElement, event.submitter);
    const account = (fields.get('account') as string).trim();
    const passphrase = fields.get('passphrase') as string;
    void this.run(async ({ files }, signal) => {
      if (fields.has('create') && passphrase !== '') {
        throw new Error(
          'No account was created: its passphrase is generated, because other browsers could guess a chosen one. Empty the field to create an account, or select “Open account”',
        );
      }

      const { createBackup, openBackup } = await import('tabring/backup');
      if (fields.has('create')) {
        Object.assign(this, await createBackup(files, { account, signal }));
        return 'The account is ready. Select “Back up” for a folder of the drive.';
      }
      const backup = await openBackup(files, { account, passphrase, signal });
      Object.assign(this, { backup, snapshots: await backup.snapshots({ signal }) });
      return this.snapshots.length === 0 ? 'The account has no snapshots.' : 'The account is open.';
    });
  }

  #renderAccount(backup: Backup): TemplateResult {
    const onPicked = ({ target }: Event): void => {
      const input = target as HTMLInputElement;
      const picked = [...(input.files ?? [])];
      input.value = '';
      if (picked[0]) this.#save(picked[0].webkitRelativePath.split('/')[0] ?? '', picked);
    };
    return html`<div class="buttons">
        <span class="grows"
          >Account <b><bdi>${backup.account}</bdi></b></span
        >
        <button class="button quiet" @click=${() => this.querySelector('input')?.click()}>
          Back up a local folder
        </button>
        <input type="file" webkitdirectory hidden @change=${onPicked} />
      </div>
      ${
        this.passphrase
          ? html`<div class="advice">
              Write this passphrase down. It is shown only now, and nothing else opens the backup.
              <code id="passphrase">${this.passphrase}</code>
            </div>`
          : nothing
      }
      <ul>
        ${this.snapshots.map(snapshot => this.#renderSnapshot(backup, snapshot))}
      </ul>`;
  }

  #renderSnapshot(backup: Backup, snapshot: Snapshot): TemplateResult {
    const { id, label, savedAt, fileCount, size } = snapshot;
    const name = label || 'Backup';
    const restore = (): Promise<void> =>
      this.run(async (drive, signal) => {
        this.said = 'Restoring…';
        const path = `Restored/${name.replaceAll('/', '_')}`;
        const result = await drive.writeAll(path, backup.restore(id, { signal }), {
          signal,
          onProgress: done =>
            (this.said = `Restored ${done.fileCount} of ${countFiles(fileCount)}…`),
        });
        return `Restored ${countFiles(result.fileCount)} to “${path}”.${describeRest(result.failures)}`;
      });
    const download = (): Promise<void> =>
      this.run(async (_, signal) => {
        this.said = 'Restoring…';
        const failures: ItemFailure[] = [];
        const onFailure = (failure: ItemFailure): void => void failures.push(failure);
        const archive = zip(backup.restore(id, { signal }), { onFailure });
        await saveStream(archive, `${name}.zip`, { signal });
        return `Downloaded “${name}.zip”.${describeRest(failures)}`;
      });
    const forget = (): Promise<void> =>
      this.run(async (_, signal) => {
        await backup.forget(id, { signal });
        this.snapshots = await backup.snapshots({ signal });
        return 'The snapshot is deleted.';
      });
    const isDoomed = this.doomed === id;
    return html`<li class="buttons">
      <span class="grows"
        ><bdi>${name}</bdi
        ><small
          >${formatTime(savedAt)} · ${countFiles(fileCount)} · ${formatSize(size)}</small
        ></span
      >
      <button class="button quiet" @click=${restore}>Restore to drive</button>
      <button class="button quiet" @click=${download}>Zip</button>
      <button
        class="button quiet ${isDoomed ? 'danger' : ''}"
        @click=${() => {
          if (isDoomed) void forget();
          else this.doomed = id;
        }}
        @blur=${() => (this.doomed = '')}
      >
        ${isDoomed ? 'Delete for good' : 'Delete'}
      </button>
    </li>`;
  }

  #save(label: string, folder: BackupFolder): void {
    const { backup } = this;
    if (!backup) return;
    void this.run(async ({ files: { copies } }, signal) => {
      const onProgress = (progress: SaveProgress): void => {
        this.said =
          progress.phase === 'reading'
            ? `Encrypted ${countFiles(progress.fileCount)}, ${formatSize(progress.bytes)}…`
            : `Waiting until ${copies} other browsers keep it: ${progress.keptCount} of ${progress.packCount} parts. Other tabs of this browser do not count.`;
      };
      const saved = await backup.save(folder, { label, signal, onProgress });
      const { fileCount, addedBytes, failures } = saved;
      this.snapshots = await backup.snapshots();
      return `Saved ${countFiles(fileCount)}. ${formatSize(addedBytes)} went to each of ${copies} other browsers.${describeRest(failures)}`;
    });
  }
}

/** Names the first of the files that were left out, with the reason for the very first. */
function describeRest(failures: readonly ItemFailure[]): string {
  if (!failures[0]) return '';
  const names = failures.slice(0, 10).map(({ path }) => `“${path}”`);
  const more = failures.length > names.length ? ` and ${failures.length - names.length} more` : '';
  return ` Left out: ${names.join(', ')}${more}. ${describeError(failures[0].error)}`;
}
