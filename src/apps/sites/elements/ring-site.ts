import { english, isolate } from '../../../elements/texts/direction.ts';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import { LogoutController } from '../../../elements/shared/logout-controller.ts';
import { renderLogout } from '../../../elements/shared/render-logout.ts';
import { windowOf } from '../../../elements/shared/window-of.ts';
import { messageOf } from '../../../kit/errors.ts';
import { html, nothing, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { controls, customElement, theme } from '../../../elements/index.ts';
import type { Files } from '../../../services/files/index.ts';
import { SitesError } from '../errors.ts';
import type { BootReport } from '../host/protocol.ts';
import { siteAddress } from '../origin.ts';
import { openSites } from '../sites.ts';
import type { Visit } from '../types.ts';
import { styles } from './ring-site.styles.ts';
import { hostedFrame, singlePageFrame } from './site-frame.ts';

type Phase = BootReport | { readonly type: 'loading' | 'unpublished' };

/**
 * @summary Shows a published site in a frame, on an origin of its own.
 * @csspart frame - The frame.
 * @csspart notice - The bar that offers a new version.
 */
@customElement('ring-site')
export class RingSite extends BaseElement {
  static override styles = [theme, english, controls, styles];

  /** The result of `openFiles`. */
  @property({ attribute: false }) files: Files | undefined;
  /** The name of the site. */
  @property() name = '';
  /** The origin whose subdomains serve the host's two files. Without it, only a single page is shown. */
  @property() host = '';
  /** The first page, as the path of a URL. */
  @property() path = '/';

  @state() private phase: Phase = { type: 'loading' };
  @state() private frame: HTMLIFrameElement | undefined;
  /** The id of the site's current version; null if it was removed. */
  @state() private currentId: string | null | undefined;

  readonly #logout = new LogoutController(this, () => this.files?.ring);
  #visit: Visit | undefined;
  #visiting: AbortController | undefined;
  #inputs: readonly unknown[] = [];

  /** Begins a new visit, with the current version. */
  reload(): void {
    this.#inputs = [];
    this.requestUpdate();
  }

  override connectedCallback(): void {
    super.connectedCallback();
    this.requestUpdate();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.requestUpdate();
  }

  protected override willUpdate(): void {
    const files = this.isConnected && !this.#logout.isForgotten ? this.files : undefined;
    const inputs = [files, this.name, this.host, this.path];
    if (this.#inputs.length > 0 && inputs.every((input, i) => input === this.#inputs[i])) return;
    this.#inputs = inputs;
    this.#visiting?.abort();
    this.#visiting = new AbortController();
    const { signal } = this.#visiting;
    this.#visit = undefined;
    this.frame = undefined;
    this.currentId = undefined;
    this.phase = { type: 'loading' };
    if (!files || !this.name) return;
    this.#open(files, signal).catch((error: unknown) => {
      if (signal.aborted) return;
      const message = messageOf(error);
      const isUnpublished = error instanceof SitesError && error.code === 'not-found';
      this.phase = isUnpublished ? { type: 'unpublished' } : { type: 'failed', message };
      // It was published while the record was read.
      if (isUnpublished && this.currentId) this.reload();
    });
  }

  protected override render(): TemplateResult {
    if (this.#logout.isForgotten) return renderLogout();
    return html`<div class="layout">
      <div role="status">${this.#notice()}</div>
      <div class="stage">${this.frame}${this.#cover()}</div>
    </div>`;
  }

  get #isHosted(): boolean {
    return Boolean(this.host) && isSecureContext;
  }

  async #open(files: Files, signal: AbortSignal): Promise<void> {
    const { name, host } = this;
    const path = this.path?.startsWith('/') ? this.path : `/${this.path ?? ''}`;
    const sites = openSites(files);
    const stop = sites.observe(name, id => {
      this.currentId = id;
      if (id !== null && this.phase.type === 'unpublished') this.reload();
    });
    signal.addEventListener('abort', stop);
    const address = this.#isHosted ? await siteAddress(files.ring, name, host) : null;
    const visit = await sites.visit(name, { signal });
    const onReport = (report: BootReport): void => void (this.phase = report);
    const frame = address
      ? hostedFrame(visit, { ...address, path, signal, parent: windowOf(this), onReport })
      : await singlePageFrame(visit, path, signal);
    if (signal.aborted) return;
    frame.title = name;
    frame.part.add('frame');
    this.#visit = visit;
    this.frame = frame;
    if (!address) this.phase = { type: 'shown' };
  }

  #notice(): TemplateResult | typeof nothing {
    const version = this.#visit?.version;
    if (!version || this.phase.type !== 'shown') return nothing;
    const bar = (text: string, action?: TemplateResult): TemplateResult =>
      html`<div class="notice" part="notice"><span>${text}</span>${action}</div>`;
    if (this.currentId === null) return bar('This site has been removed.');
    if (this.currentId !== undefined && this.currentId !== version.id) {
      return bar('Another version of this site is published now.', this.#button('Reload'));
    }
    if (this.#isHosted || version.fileCount === 1) return nothing;
    return bar('Only this page is shown. Its other files need a host for sites.');
  }

  #cover(): TemplateResult | typeof nothing {
    const { phase } = this;
    if (phase.type === 'shown') return nothing;
    if (phase.type === 'failed') {
      return html`<div class="cover" role="alert">
        <span>The site cannot be shown: ${phase.message}</span>${this.#button('Try again')}
      </div>`;
    }
    const text =
      phase.type === 'loading' ? 'Loading…' : `“${isolate(this.name)}” is not published.`;
    return html`<div class="cover" role="status">${text}</div>`;
  }

  #button(label: string): TemplateResult {
    return html`<button type="button" @click=${() => this.reload()}>${label}</button>`;
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-site': RingSite;
  }
}
