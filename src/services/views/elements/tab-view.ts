import { ContextProvider } from '@lit/context';
import { css, html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import { customElement } from '../../../elements/shared/custom-element.ts';
import { Translator } from '../../../elements/texts/translator.ts';
import { viewTexts } from '../../../elements/texts/view.ts';
import { followView, OPENING, type Followed } from '../follow-view.ts';
import type { View, ViewState } from '../index.ts';
import { ViewChangeEvent } from './view-change-event.ts';
import { viewContext } from './view-controller.ts';

const ERROR_TEXTS: Partial<Record<string, keyof typeof viewTexts>> = {
  unreachable: 'view.unreachable',
  'not-found': 'view.notFound',
  'secret-damaged': 'view.damaged',
  withdrawn: 'view.withdrawn',
  'secret-changed': 'view.secretChanged',
  'vault-deleted': 'view.deleted',
  'vault-detached': 'view.detached',
};

/**
 * Opens a read link for the elements inside it, while it is in the page. It says how old the rows are, and why there are
 * none. Its children are shown only while there are rows.
 *
 * @summary Opens a published view.
 * @slot - The content that shows the rows.
 * @fires {ViewChangeEvent} viewchange - The view has opened or ended, or has other rows or another state.
 * @csspart status - The line with the age of the rows.
 * @csspart problem - The line that says why the rows are missing or out of date.
 */
@customElement('tab-view')
export class TabView extends BaseElement {
  static override styles = css`
    :host {
      display: block;
    }

    :host([hidden]) {
      display: none;
    }

    p {
      margin-block: 0.5em;
      overflow-wrap: anywhere;
    }

    [part='status'] {
      font-size: 0.875em;
    }

    [part='problem'] {
      padding-inline-start: 0.75em;
      border-inline-start: 0.25em solid var(--tabring-merge, #c27a00);
    }
  `;

  /** The address of the members' signaling server. */
  @property() signaling: string | undefined;

  /** The secret of the read link. The element waits until it has this and `signaling`. */
  @property() secret: string | undefined;

  @state() private followed: Followed = OPENING;

  readonly #texts = new Translator(this, viewTexts);
  readonly #provider = new ContextProvider(this, { context: viewContext });
  #stop: (() => void) | undefined;

  /** Null until there are rows, and after the link has ended. */
  get view(): View | null {
    return this.followed.view;
  }

  /** The status of the view, the age of its rows, and its error. */
  get state(): ViewState {
    return this.followed;
  }

  override connectedCallback(): void {
    super.connectedCallback();
    if (this.hasUpdated && !this.#stop) this.#open();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    // A move within the page removes the element and inserts it again before microtasks run.
    queueMicrotask(() => {
      if (!this.isConnected) this.#close();
    });
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('signaling') || changed.has('secret')) this.#open();
  }

  protected override render(): TemplateResult {
    const { view, error, publishedAtMs } = this.followed;
    const problem = this.#problem();
    let status: unknown = error ? nothing : this.#texts.text('view.opening');
    if (publishedAtMs !== null) {
      status = this.#texts.parts('view.shown', { time: this.#texts.time(publishedAtMs) });
    }
    return html`
      ${status === nothing ? nothing : html`<p part="status">${status}</p>`}
      <div role="status">${problem ? html`<p part="problem">${problem}</p>` : nothing}</div>
      ${view ? html`<slot></slot>` : nothing}
    `;
  }

  #problem(): string {
    const { view, error, isOutdated } = this.followed;
    if (!error) return isOutdated ? this.#texts.text('view.outdated') : '';
    if (view) return this.#texts.text('view.offline');
    return this.#texts.text(ERROR_TEXTS[error.code ?? ''] ?? 'view.failed', {
      message: error.message,
    });
  }

  #open(): void {
    this.#close();
    const { signaling, secret } = this;
    if (!this.isConnected || typeof signaling !== 'string' || typeof secret !== 'string') return;
    this.#stop = followView({ signaling, secret }, followed => this.#show(followed));
  }

  #close(): void {
    this.#stop?.();
    this.#stop = undefined;
    if (this.followed !== OPENING) this.#show(OPENING);
  }

  #show(followed: Followed): void {
    this.followed = followed;
    this.#provider.setValue(followed.view ?? undefined);
    this.dispatchEvent(new ViewChangeEvent(followed));
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'tab-view': TabView;
  }
}
