import { html, LitElement, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import type { Conflict } from '../../api/conflicts/conflict.ts';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { describeMemoryOnly } from '../../api/lifecycle/memory-only.ts';
import type { RingSnapshot, RingStatus } from '../../api/monitoring/snapshot.ts';
import type { Tabring } from '../../api/tabring.ts';
import { TabringError, type TabringErrorCode } from '../../core/kernel/errors.ts';
import type { JoinState } from '../shared/context.ts';
import { customElement } from '../shared/custom-element.ts';
import { describeError } from '../shared/error-text.ts';
import { RingController } from '../shared/ring-controller.ts';
import { controls, theme } from '../shared/theme.ts';
import { renderConflicts, type Choice, type ConflictsView } from './render-conflicts.ts';
import { renderContinuation, renderMissing, type ContinueView } from './render-missing.ts';
import { styles } from './ring-status.styles.ts';

const WORDS: Readonly<Record<RingStatus | JoinState, string>> = {
  idle: 'Not connected',
  failed: 'Could not connect',
  joining: 'Connecting…',
  joined: 'Connected',
  alone: 'Nobody else is here',
  isolated: 'Disconnected from the others',
  paused: 'Paused',
  left: 'Disconnected',
};

const WAITING = 'Waiting for the device that keeps the data…';

/** The only problem with the code `no-majority` reports that the tab has continued. */
const CONTINUED = { title: 'Continuing without the others', advice: '' };

/** The errors of an attempt to reach the ring. */
const JOIN_CODES: ReadonlySet<TabringErrorCode> = new Set([
  'nobody-there',
  'other-release',
  'signaling-unreachable',
  'timeout',
  'unreachable',
]);

/**
 * Shows the peer's status, limits of this page, the conflicts of merges, and problems that no call reports.
 *
 * @summary The peer's status and its problems.
 * @csspart status - The status as text.
 * @csspart problem - One problem, which the user can dismiss.
 * @csspart waiting - The message that keys wait for peers that are away.
 * @csspart risk - The risk of continuing without them.
 * @csspart continue - The button that calls `continueWithout`.
 * @csspart continuation - The message that some features are paused in a continuation.
 * @csspart continue-for-good - The button that calls `continueWithout({ forGood: true })`.
 * @csspart conflicts - The number of conflicts, and their list.
 * @csspart conflict - One conflict.
 * @csspart conflict-value - One of its two values.
 * @csspart keep - The button that keeps the current value.
 * @csspart use-other - The button that uses the other value.
 * @csspart caveat - A limit of this page.
 * @cssprop --tabring-surface - Background of buttons.
 * @cssprop --tabring-muted - Secondary text.
 * @cssprop --tabring-peer - The indicator of a working peer.
 * @cssprop --tabring-suspect - The indicator of a failed or isolated peer, and problems.
 */
@customElement('ring-status')
export class RingStatusElement extends LitElement {
  static override styles = [theme, controls, styles];

  readonly #source = new RingController(this, {
    listeners: {
      statuschange: () => this.#onStatusChange(),
      ringchange: () => this.#onRingChange(),
      lineagechange: () => this.#onLineageChange(),
      problem: ({ error }) => this.#report(error),
    },
    onRing: ring => {
      this.#isWaiting = false;
      this.#problems.clear();
      this.#joinFailures.clear();
      this.#platform = ring?.snapshot().platform; // The platform of a page never changes.
      this.#missing = ring?.missing ?? null;
      this.#observeConflicts(ring);
    },
  });
  #platform: RingSnapshot['platform'] | undefined;
  #missing: MissingTabs | null = null;
  #conflicts: readonly Conflict[] = [];
  #stopObserving: (() => void) | undefined;
  readonly #resolving = new Set<string>();
  /** What had the focus before the current update. */
  #focused: Element | null = null;
  #continuing: ContinueView['continuing'] = null;
  /** Whether the ring has reported that it waits for the always-on peer, since its status last changed. */
  #isWaiting = false;
  /** The latest problem of each code: a lasting problem is shown once. */
  readonly #problems = new Map<TabringErrorCode, TabringError>();
  /** The codes of the problems that end when the tab is on a ring again. */
  readonly #joinFailures = new Set<TabringErrorCode>();

  /** The ring to show; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.#source.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.#source.own = ring;
  }

  protected override render(): TemplateResult {
    const status = this.ring?.status ?? this.#source.joinState ?? 'idle';
    const isWaiting = this.ring ? this.#isWaiting : this.#source.isWaitingForAlwaysOn;
    return html`<p
        class="status ${status} ${this.#missing ? 'blocked' : ''}"
        part="status"
        role="status"
        tabindex="-1"
      >
        <span class="mark" aria-hidden="true"></span>${isWaiting ? WAITING : WORDS[status]}
      </p>
      ${this.#renderMissing()}
      ${this.#isContinuation ? renderContinuation(this.#continueView, this.ring?.role !== 'guest') : nothing}
      ${renderConflicts(this.#conflictsView)}
      ${[...this.#problems.values()].map(error => this.#renderProblem(error))}
      ${this.#platform ? renderCaveats(this.#platform) : nothing}`;
  }

  get #isContinuation(): boolean {
    return this.ring?.lineage.isContinuation ?? false;
  }

  get #continueView(): ContinueView {
    return { continuing: this.#continuing, onContinue: forGood => void this.#continue(forGood) };
  }

  get #conflictsView(): ConflictsView {
    return {
      conflicts: this.#conflicts,
      resolving: this.#resolving,
      onResolve: (id, use) => void this.#resolve(id, use),
    };
  }

  /** A ring that has left can neither be observed nor store a choice, so its conflicts are not shown. */
  #observeConflicts(ring: Tabring | undefined): void {
    this.#stopObserving?.();
    this.#stopObserving = undefined;
    this.#conflicts = [];
    if (!ring || ring.status === 'left') return;
    this.#stopObserving = ring.observeConflicts(conflicts => {
      this.#conflicts = conflicts;
      this.requestUpdate();
    });
  }

  async #resolve(id: string, use: Choice): Promise<void> {
    if (this.#resolving.has(id)) return;
    this.#resolving.add(id);
    this.requestUpdate();
    try {
      await this.ring?.resolveConflict(id, use);
    } catch (error) {
      if (error instanceof TabringError) this.#report(error);
      else reportError(error);
    }
    this.#resolving.delete(id);
    this.requestUpdate();
  }

  #renderMissing(): TemplateResult | typeof nothing {
    if (!this.#missing) return nothing;
    return renderMissing({
      missing: this.#missing,
      isOfflineEnabled: this.ring?.isOfflineEnabled ?? false,
      isContinuation: this.#isContinuation,
      ...this.#continueView,
    });
  }

  async #continue(forGood: boolean): Promise<void> {
    if (this.#continuing) return;
    this.#continuing = forGood ? 'for-good' : 'for-now';
    this.requestUpdate();
    try {
      await this.ring?.continueWithout({ forGood });
    } catch (error) {
      if (error instanceof TabringError) this.#report(error);
      else reportError(error);
    }
    this.#continuing = null;
    this.requestUpdate();
  }

  protected override willUpdate(): void {
    this.#focused = this.shadowRoot?.activeElement ?? null;
  }

  /** Keeps the focus in the element if its button has just been removed or moved. */
  protected override updated(): void {
    const focused = this.#focused;
    this.#focused = null;
    if (!(focused instanceof HTMLElement) || focused === this.shadowRoot?.activeElement) return;
    if (focused.isConnected) return focused.focus();
    // The next conflict's button does not get the focus, because a repeated key press would decide it unseen.
    const list = focused.closest('[part=conflict]')
      ? this.renderRoot.querySelector<HTMLElement>('.conflicts summary')
      : null;
    (list ?? this.renderRoot.querySelector<HTMLElement>('.status'))?.focus();
  }

  #renderProblem(error: TabringError): TemplateResult {
    const { title, advice } = error.code === 'no-majority' ? CONTINUED : describeError(error);
    return html`<div class="problem" part="problem" role="alert">
      <div>
        <strong>${title}.</strong> ${advice}
        ${error.code === 'no-majority' ? nothing : html`<small>${error.message}</small>`}
      </div>
      <button
        type="button"
        aria-label=${`Dismiss: ${title}`}
        @click=${() => {
          this.#dismiss(error.code);
          // The button that had the focus is removed.
          this.renderRoot.querySelector<HTMLElement>('.status')?.focus();
        }}
      >
        OK
      </button>
    </div>`;
  }

  #onStatusChange(): void {
    const status = this.ring?.status;
    this.#isWaiting = false;
    if (status === 'left') this.#observeConflicts(undefined);
    if (status === 'joined' || status === 'alone') {
      for (const code of this.#joinFailures) this.#dismiss(code);
      this.#joinFailures.clear();
    }
    this.requestUpdate();
  }

  #onLineageChange(): void {
    if (!this.#isContinuation) this.#problems.delete('no-majority');
    this.requestUpdate();
  }

  /** Updates the missing peers, and removes the problem whose end can be detected. */
  #onRingChange(): void {
    const missing = this.ring?.missing ?? null;
    if (missing || this.#missing) this.requestUpdate();
    this.#missing = missing;
    if (this.#problems.has('store-full') && !this.ring?.snapshot().store.isFull) {
      this.#dismiss('store-full');
    }
  }

  #report(error: TabringError): void {
    if (error.code === 'always-on-away') this.#isWaiting = true;
    else this.#problems.set(error.code, error);
    if (this.ring?.status === 'isolated' && JOIN_CODES.has(error.code)) {
      this.#joinFailures.add(error.code);
    }
    this.requestUpdate();
  }

  #dismiss(code: TabringErrorCode): void {
    this.#problems.delete(code);
    this.requestUpdate();
  }
}

function renderCaveats(platform: RingSnapshot['platform']): TemplateResult {
  const caveats = [
    describeMemoryOnly(platform),
    platform.hasWebLocks ? null : 'Without Web Locks, closed tabs take longer to detect.',
  ].filter(text => text !== null);
  return html`${caveats.map(text => html`<p class="caveat" part="caveat">${text}</p>`)}`;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-status': RingStatusElement;
  }
}
