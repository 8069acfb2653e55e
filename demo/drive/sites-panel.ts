import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { state } from 'lit/decorators.js';
import type { Drive } from 'tabring/drive';
import { localSitesHost, openSites } from 'tabring/sites';
// oxlint-disable-next-line import/no-unassigned-import -- It defines <ring-site>.
import 'tabring/sites/elements';
import { countFiles, Panel } from './panel.ts';
import { claimName, releaseName } from './site-names.ts';

const HOST = (import.meta.env['VITE_SITES_HOST'] as string | undefined) ?? localSitesHost();
/** Changes with each publication, so that all tabs list the sites again. */
const CHANGED = 'drive/sites-changed';

/** Publishes folders of the drive, and shows the network's sites. */
export class SitesPanel extends Panel {
  @state() names: readonly string[] = [];
  @state() shown = '';

  publish(path: string): void {
    this.scrollIntoView({ block: 'nearest' });
    const folderName = this.nameOf(path);
    void this.run(async (drive, signal) => {
      if ((await drive.stat(`${path}/index.html`))?.kind !== 'file') {
        throw new Error(`“${folderName}” needs a file index.html to be a site`);
      }
      this.said = 'Publishing…';
      const name = await claimName(drive, path, folderName, signal);
      const { fileCount } = await openSites(drive.files).publish(name, filesIn(drive, path), {
        signal,
      });
      this.shown = name;
      await this.#announce(drive);
      this.querySelector('ring-site')?.reload();
      const taken = name === folderName ? '' : ` “${folderName}” is the site of another folder.`;
      return `Published ${countFiles(fileCount)} as “${name}”.${taken}`;
    });
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    const { drive } = this;
    if (!changed.has('drive') || !drive) return;
    drive.files.ring.observe(CHANGED, () => {
      this.#list(drive).catch((error: unknown) => console.warn('Sites were not listed.', error));
    });
  }

  protected override render(): TemplateResult {
    const { drive, names } = this;
    const shown = names.includes(this.shown) ? this.shown : names[0];
    const hint = html`<p class="hint">
      Select “Publish” for a folder that has an <code>index.html</code>. It then runs here for
      everyone in this network, on an origin of its own.
    </p>`;
    return html`${drive && shown !== undefined ? this.#renderSite(drive, shown) : hint}
    ${this.renderJob()}`;
  }

  #renderSite(drive: Drive, shown: string): TemplateResult {
    const remove = (): Promise<void> =>
      this.run(async () => {
        await openSites(drive.files).remove(shown);
        await releaseName(drive, shown);
        await this.#announce(drive);
        return `“${shown}” is no longer published.`;
      });
    const onChange = ({ target }: Event): void =>
      void (this.shown = (target as HTMLSelectElement).value);
    return html`<div class="buttons">
        <select class="grows" aria-label="Site" @change=${onChange}>
          ${this.names.map(name => html`<option value=${name} .selected=${name === shown}>${name}</option>`)}
        </select>
        <button class="button quiet" @click=${remove}>Unpublish</button>
      </div>
      <ring-site .files=${drive.files} name=${shown} host=${HOST || nothing}></ring-site>`;
  }

  async #announce(drive: Drive): Promise<void> {
    await drive.files.ring.put(CHANGED, Date.now());
    await this.#list(drive);
  }

  async #list({ files }: Drive): Promise<void> {
    this.names = await openSites(files).list();
  }
}

/** The drive has added these files already, so a site needs only their ids. */
async function* filesIn(
  drive: Drive,
  folder: string,
): AsyncGenerator<{ path: string; id: string }> {
  for await (const entry of drive.walk(folder)) {
    const path = folder === '' ? entry.path : entry.path.slice(folder.length + 1);
    if (entry.kind === 'file') yield { path, id: entry.file };
  }
}
