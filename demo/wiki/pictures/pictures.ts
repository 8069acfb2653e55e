import { css, html, LitElement, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import type { Tabring } from 'tabring';
import { RingController } from 'tabring/elements';
import { openFiles, type Files } from 'tabring/files';

const BYTES_MAX = 10e6;
const SPACE = 200e6;
const RETRY_MS = 5_000;

const opened = new WeakMap<Tabring, Promise<Files>>();

export function filesOf(ring: Tabring): Promise<Files> {
  const opening =
    opened.get(ring) ??
    openFiles(ring, { space: SPACE }).catch((error: unknown) => {
      opened.delete(ring); // The next picture tries again.
      throw error;
    });
  opened.set(ring, opening);
  return opening;
}

/** Revisions are never deleted, so a picture's pin is never removed. */
export async function storePicture(ring: Tabring, file: File): Promise<string> {
  if (file.size > BYTES_MAX) throw new Error('A picture must not exceed 10 MB.');
  const bitmap = file.type.includes('svg') ? null : await createImageBitmap(file).catch(() => null);
  if (!bitmap) throw new Error('A picture must be a PNG, JPEG, GIF, WebP or AVIF file.');
  bitmap.close();
  const files = await filesOf(ring);
  const { id } = await files.add(file);
  await files.pin(id, 'wiki');
  return id;
}

/** A picture of a page. While no browser that has it is online, it shows its description and tries again. */
class WikiPicture extends LitElement {
  static override styles = css`
    img {
      max-inline-size: 100%;
      border-radius: 0.4rem;
      vertical-align: middle;
    }

    span {
      display: inline-block;
      padding: 0.5rem 0.9rem;
      border: 1px dashed var(--edge);
      border-radius: 0.4rem;
      color: var(--tabring-muted);
      font-size: 0.9rem;
      overflow-wrap: anywhere;
    }
  `;

  @property() file = '';
  @property() description = '';
  @state() url = '';
  @state() isMissing = false;

  readonly #source = new RingController(this, { onRing: () => this.#restart() });
  #loading: AbortController | undefined;

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('file') && this.hasUpdated) this.#restart();
  }

  protected override render(): TemplateResult {
    const { url, description, isMissing } = this;
    if (url && !isMissing) {
      return html`<img src=${url} alt=${description} @error=${() => (this.isMissing = true)} />`;
    }
    const text = isMissing ? 'Picture not available now' : 'Loading picture';
    return html`<span>${description ? `${text}: ${description}` : text}</span>`;
  }

  #restart(): void {
    this.#loading?.abort();
    this.#loading = new AbortController();
    Object.assign(this, { url: '', isMissing: false });
    const { ring } = this.#source;
    if (ring && this.isConnected) void this.#load(ring, this.#loading.signal);
  }

  async #load(ring: Tabring, signal: AbortSignal): Promise<void> {
    try {
      // Browsers detect the raster format themselves. With this type, a file never runs as a page or an SVG.
      const options = { type: 'image/png', to: BYTES_MAX, signal };
      const blob = await (await filesOf(ring)).blob(this.file, options);
      signal.throwIfAborted();
      const url = URL.createObjectURL(blob);
      signal.addEventListener('abort', () => URL.revokeObjectURL(url));
      Object.assign(this, { url, isMissing: false });
    } catch {
      if (signal.aborted) return;
      this.isMissing = true;
      setTimeout(() => {
        if (!signal.aborted) void this.#load(ring, signal);
      }, RETRY_MS);
    }
  }
}

customElements.define('wiki-picture', WikiPicture);
