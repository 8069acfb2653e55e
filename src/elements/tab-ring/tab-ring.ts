import { ContextProvider } from '@lit/context';
import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import type { JoinOptions } from '../../api/options.ts';
import { Tabring } from '../../api/tabring.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { ROLES } from '../../core/ring/traits.ts';
import { joinStateContext, ringContext } from '../shared/context.ts';
import { customElement } from '../shared/custom-element.ts';
import { describeError, toTabringError } from '../shared/error-text.ts';
import { controls, theme } from '../shared/theme.ts';
import { JoinOptionsElement } from './join-options-element.ts';
import { Ready } from './ready.ts';
import { RingErrorEvent } from './ring-error-event.ts';
import { RingReadyEvent } from './ring-ready-event.ts';
import { styles } from './tab-ring.styles.ts';

/** The state of the element. `left`: its ring has ended although the element is still in the page. */
type Standing =
  | { readonly mode: 'idle' | 'left' }
  /** `obstacle`: why it has to wait. */
  | { readonly mode: 'joining'; readonly abort: AbortController; readonly obstacle?: TabringError }
  | { readonly mode: 'joined'; readonly ring: Tabring; readonly stop: () => void }
  | { readonly mode: 'failed'; readonly error: TabringError };

/**
 * Holds one peer: joins the ring when it is inserted into a document, leaves it when it is removed, and provides the
 * peer to the elements inside it. Moving it within the page does neither. Its attributes and properties are the
 * options of `Tabring.join`; when they change, it leaves the old ring and joins the new one.
 *
 * @summary Joins a ring of tabs and provides it to the elements inside.
 * @slot - Elements that use the ring, and anything else.
 * @event {RingReadyEvent} ringready - The ring was joined; `event.ring` is the peer.
 * @event {RingErrorEvent} ringerror - Joining failed, or the peer was stopped by an error; `event.error` is the reason.
 * @csspart error - The message shown when joining failed.
 * @csspart retry - The button that tries again.
 * @cssprop --tabring-surface - Background of the message.
 * @cssprop --tabring-suspect - Colour of the message's border.
 */
@customElement('tab-ring')
export class TabRing extends JoinOptionsElement {
  static override styles = [theme, controls, styles];

  /** The function that joins a ring. Tests, and pages that already have a ring, can replace it. */
  @property({ attribute: false })
  joinRing: (options: JoinOptions) => Promise<Tabring> = options => Tabring.join(options);

  readonly #provider = new ContextProvider(this, { context: ringContext });
  readonly #joinState = new ContextProvider(this, {
    context: joinStateContext,
    initialValue: 'idle',
  });
  readonly #ready = new Ready();
  #standing: Standing = { mode: 'idle' };

  /** The peer, once it has joined; undefined before, and after it has left or failed. */
  get ring(): Tabring | undefined {
    return this.#standing.mode === 'joined' ? this.#standing.ring : undefined;
  }

  /**
   * The peer, as soon as it has joined. Rejects with the `TabringError` the join failed with, or with
   * `aborted` if the element is removed first. After that, and once the ring has been left, there is a
   * new promise for the next attempt.
   */
  get ready(): Promise<Tabring> {
    // Property changes take effect later in the same task, and may lead to another ring.
    const isStale = this.hasUpdated && this.isUpdatePending;
    return isStale ? this.updateComplete.then(() => this.#ready.promise) : this.#ready.promise;
  }

  /** Leaves the ring, if there is one, and joins again. */
  retry(): void {
    const former = this.#stop();
    const abort = new AbortController();
    this.#become({ mode: 'joining', abort });
    this.#ready.begin();
    void this.#join(former, abort.signal);
  }

  override connectedCallback(): void {
    super.connectedCallback();
    // After a real removal the element returns idle; `willUpdate` then joins again.
    if (this.hasUpdated && this.#standing.mode === 'idle') this.requestUpdate();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    // A move within the page removes the element and inserts it again before microtasks run.
    queueMicrotask(() => {
      if (!this.isConnected) this.#leave();
    });
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (!this.isConnected) return;
    const hasNewOptions =
      this.hasNewOptions(changed) || (changed.has('timeoutMs') && this.#standing.mode === 'failed');
    const { ring } = this;
    const role = this.ringRole || 'auto';
    // Joining again reports an invalid role like any other invalid option.
    const isSettable = ring !== undefined && ROLES.includes(role);
    const hasNewRole = changed.has('ringRole');
    if (this.#standing.mode === 'idle' || hasNewOptions || (hasNewRole && !isSettable)) {
      this.retry();
    } else if (hasNewRole) ring?.setRole(role);
  }

  protected override render(): TemplateResult {
    return html`${this.#renderProblem()}<slot></slot>`;
  }

  #renderProblem(): TemplateResult | typeof nothing {
    const standing = this.#standing;
    const isFailed = standing.mode === 'failed';
    const error = isFailed ? standing.error : standing.mode === 'joining' && standing.obstacle;
    if (!error) return nothing;
    const { title, advice } = describeError(error);
    return html`<div class="error" part="error" role="alert">
      <div><strong>${title}</strong><span>${advice}</span><small>${error.message}</small></div>
      ${isFailed ? html`<button part="retry" type="button" @click=${this.retry}>Try again</button>` : nothing}
    </div>`;
  }

  #become(standing: Standing): void {
    this.#standing = standing;
    const isWaiting = standing.mode === 'joining' && standing.obstacle?.code === 'always-on-away';
    this.#joinState.setValue(isWaiting ? 'waiting' : standing.mode);
    this.requestUpdate();
  }

  async #join(former: Promise<void>, signal: AbortSignal): Promise<void> {
    await former;
    if (signal.aborted) return;
    try {
      const onObstacle = (obstacle: TabringError): void => {
        const standing = this.#standing;
        if (signal.aborted || standing.mode !== 'joining') return;
        this.#become({ ...standing, obstacle });
        this.onObstacle?.(obstacle);
      };
      const ring = await this.joinRing({ ...this.joinOptions(), onObstacle, signal });
      if (signal.aborted) return await leaveQuietly(ring); // It had joined before the abort took effect.
      this.#arrive(ring);
    } catch (thrown) {
      // After an abort another attempt may be under way, which this failure must not affect.
      if (!signal.aborted) this.#fail(toTabringError(thrown));
    }
  }

  #arrive(ring: Tabring): void {
    let cause: TabringError | undefined;
    const stops = [
      ring.on('problem', ({ error }) => {
        // A problem that ends the ring is reported in the same task as the end; other problems do not end it.
        cause = error;
        queueMicrotask(() => (cause = undefined));
      }),
      ring.on('statuschange', ({ status }) => {
        if (status === 'left') this.#onLeft(cause);
      }),
    ];
    const stop = (): void => stops.forEach(each => each());
    this.#become({ mode: 'joined', ring, stop });
    this.#provider.setValue(ring);
    this.#ready.resolve(ring);
    this.dispatchEvent(new RingReadyEvent(ring));
  }

  /** Handles a ring that was not ended by the element: the page called `leave`, or another tab took over. */
  #onLeft(cause: TabringError | undefined): void {
    if (this.#standing.mode !== 'joined') return;
    this.#standing.stop();
    this.#provider.setValue(undefined);
    this.#ready.begin();
    if (cause === undefined) return this.#become({ mode: 'left' });
    this.#fail(cause);
  }

  #fail(error: TabringError): void {
    this.#become({ mode: 'failed', error });
    this.#ready.reject(error);
    this.dispatchEvent(new RingErrorEvent(error));
  }

  #leave(): void {
    if (this.#standing.mode === 'joining') {
      this.#ready.reject(new TabringError('aborted', '<tab-ring> was removed before it joined'));
    }
    if (this.#standing.mode === 'joined') this.#ready.begin();
    void this.#stop();
    this.#become({ mode: 'idle' });
  }

  /** Ends the current attempt or ring; resolves when the old ring has been left, so that a new one may be joined. */
  #stop(): Promise<void> {
    const standing = this.#standing;
    if (standing.mode === 'joining') standing.abort.abort();
    if (standing.mode !== 'joined') return Promise.resolve();
    standing.stop();
    this.#provider.setValue(undefined);
    return leaveQuietly(standing.ring);
  }
}

/** Leaves a ring, and ignores a failure to do so gracefully: the other peers will notice. */
async function leaveQuietly(ring: Tabring): Promise<void> {
  await ring.leave().catch(() => {});
}

declare global {
  interface HTMLElementTagNameMap {
    'tab-ring': TabRing;
  }
}
