import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../texts/direction.ts';
import type { Tabring } from '../../api/tabring.ts';
import { keyReplicas } from '../ring-view/key-replicas.styles.ts';
import { colourOf } from '../ring-view/model.ts';
import { SizeController } from '../ring-view/size-controller.ts';
import { stageFor, type Stage } from '../ring-view/stage.ts';
import { BaseElement } from '../shared/base-element.ts';
import { customElement } from '../shared/custom-element.ts';
import { inMs } from '../shared/facts.ts';
import { stageStyles } from '../shared/stage.styles.ts';
import { controls, theme } from '../shared/theme.ts';
import { composeCommit } from './commit-scene.ts';
import { decidedMs, tellCommit, type Phase, type PhaseName } from './commit-story.ts';
import { CommitsController, type SeenCommit } from './commits-controller.ts';
import { PlaybackController } from './playback-controller.ts';
import { PresenceController } from './presence-controller.ts';
import { describeCast, PART_TEXTS, renderCommit } from './render-commit.ts';
import { styles } from './ring-transaction.styles.ts';
import type { TransactionSource } from './transaction-source.ts';

/** Phases whose end only other peers know, so that it is estimated: see `tellCommit`. */
const ESTIMATED: ReadonlySet<PhaseName> = new Set(['prepare', 'vote']);

/** Maximum width: larger drawings are no easier to follow. */
const WIDTH_PX_MAX = 520;
/** Length of the names and roles beside the dots, in characters. */
const LABEL_LENGTH = 7;

/**
 * Draws how transactions commit: the manager, the participants of each key, the home participants that decide when
 * the votes differ, and the messages of each phase, slowly enough to follow. It shows the newest
 * commit as soon as the one before has been played. A user who steps back, with the buttons or the arrow keys, stays
 * at that commit. A peer that has gone since is hollow. The roles appear when the technical details are open.
 *
 * A `Tabring` reports the transactions of its own peer, including writes of one key. The manager knows when it sent
 * and received messages; the times of their arrival at other peers are estimated.
 *
 * @summary A transaction's commit, phase by phase.
 * @csspart stage - The container of the drawing.
 * @csspart ring - The drawing itself.
 * @csspart peer - One peer that takes part in the commit.
 * @csspart label - The name beside a peer, and its role.
 * @csspart message - One message of the phase that is shown.
 * @csspart legend - The legend of the peers.
 * @csspart facts - The disclosure with the technical details.
 * @csspart outcome - How the transaction ended, and after how long.
 * @csspart phases - The list of phases.
 * @csspart items - The keys of the transaction.
 * @cssprop --tabring-surface - Background of the drawing.
 * @cssprop --tabring-ink - Text.
 * @cssprop --tabring-muted - Secondary text and lines.
 * @cssprop --tabring-line - Borders and thin lines.
 * @cssprop --tabring-tint - Background of the phase that is shown.
 * @cssprop --tabring-self - The manager and its messages.
 * @cssprop --tabring-peer - Participants, and a commit.
 * @cssprop --tabring-finger - Home participants and their messages.
 * @cssprop --tabring-suspect - Votes against a transaction, and an abort.
 * @cssprop --tabring-focus - The focus indicator.
 */
@customElement('ring-transaction')
export class RingTransaction extends BaseElement {
  static override styles = [theme, english, controls, stageStyles, keyReplicas, styles];

  /** How long each phase is shown, in milliseconds. */
  @property({ type: Number, attribute: 'phase-ms' }) phaseMs = 900;

  readonly #commits = new CommitsController(this);
  readonly #presence = new PresenceController(this, this.#commits);
  readonly #playback = new PlaybackController(this);
  readonly #size = new SizeController(this);
  /** Whether the newest commit is shown once the one before it has been played. */
  #isFollowing = true;
  /** Whether the technical details are open. The drawing then shows the roles. */
  #isTechnical = false;
  #name: string | undefined;
  #shown: SeenCommit | undefined;
  #phases: readonly Phase[] = [];

  /** The ring to listen to; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.#commits.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.#commits.own = ring;
  }

  /**
   * A source to listen to instead of a ring: a `SimulatedRing` (of `tabring/elements/simulation`), which reports the
   * transactions of all its peers.
   */
  @property({ attribute: false })
  get source(): TransactionSource | undefined {
    return this.#commits.source;
  }
  set source(source: TransactionSource | undefined) {
    this.#commits.source = source;
  }

  protected override willUpdate(): void {
    this.#playback.phaseMs = this.phaseMs;
    const { commits } = this.#commits;
    const newest = commits.at(-1);
    // A commit that the user has selected stays, even when it is too old for the list.
    const kept = this.#isFollowing || newest === undefined ? undefined : this.#shown;
    const shown = commits.find(({ name }) => name === this.#name) ?? kept;
    const isDue = this.#isFollowing && this.#playback.isOver && newest !== shown;
    this.#show(shown && !isDue ? shown : newest);
    if (newest !== undefined && (isDue || shown === undefined)) {
      this.#playback.play(0, this.#phases.length - 1);
    }
  }

  protected override render(): TemplateResult {
    const commit = this.#shown;
    if (!commit) return this.#renderEmpty();
    const { trace } = commit;
    const { phase } = this.#playback;
    const ms = decidedMs(trace);
    return html`<div
      class="layout ${this.#isTechnical ? 'technical' : ''}"
      @keydown=${this.#onKeyDown}
    >
      ${this.#renderStage(commit)}
      <div class="aside">
        <div class="head">
          <p class="outcome ${trace.outcome}" part="outcome">
            ${trace.outcome === 'committed' ? 'Committed' : 'Aborted'}
            ${ms === null ? nothing : html`<span>in ${inMs(ms)}</span>`}
          </p>
          ${this.#renderChoice(commit)}
        </div>
        <ol class="phases" part="phases" aria-label="Phases of the commit">
          ${this.#phases.map((each, index) => this.#renderPhase(each, index))}
        </ol>
        ${renderItems(commit)}
        <details part="facts" .open=${this.#isTechnical} @toggle=${this.#onToggle}>
          <summary>Technical details</summary>
          <ul class="legend roles">
            <li class="manager"><b>TM</b> transaction manager</li>
            <li class="replicated"><b>home</b> decides if votes differ</li>
            <li><b>TP</b> participant</li>
          </ul>
        </details>
      </div>
      <p class="visually-hidden" role="status">
        ${this.#isFollowing ? '' : `${this.#phases[phase]?.title}: ${this.#phases[phase]?.text}`}
      </p>
    </div>`;
  }

  #renderEmpty(): TemplateResult {
    const { radiusPx, widthPx, heightPx } = this.#stage;
    return html`<div class="layout">
      <div class="stage" part="stage">
        <svg
          class="ring"
          part="ring"
          width=${widthPx}
          height=${heightPx}
          viewBox="${-widthPx / 2} ${-heightPx / 2} ${widthPx} ${heightPx}"
          aria-hidden="true"
        >
          <circle class="base" r=${radiusPx}></circle>
        </svg>
        <p class="centre empty" .style=${`--_radius: ${radiusPx}px`}>
          <slot name="empty"
            ><strong>No transaction yet</strong
            ><span>The next one is drawn here, message by message</span></slot
          >
        </p>
      </div>
    </div>`;
  }

  #renderStage(commit: SeenCommit): TemplateResult {
    const stage = this.#stage;
    const { widthPx, heightPx } = stage;
    const { phase, progress } = this.#playback;
    const scene = composeCommit(commit, {
      phases: this.#phases,
      phase,
      progress,
      stage,
      gone: this.#presence.goneOf(commit),
      hasRoles: this.#isTechnical,
    });
    const hasGone = scene.actors.some(({ isGone }) => isGone);
    return html`<div class="stage" part="stage">
      <svg
        class="ring"
        part="ring"
        width=${widthPx}
        height=${heightPx}
        viewBox="${-widthPx / 2} ${-heightPx / 2} ${widthPx} ${heightPx}"
        role="img"
        aria-label=${`${this.#phases[phase]?.title}. ${describeCast(scene)}`}
      >
        ${renderCommit(scene, stage)}
      </svg>
      <ul class="legend" part="legend">
        <li class="manager sample">${PART_TEXTS.manager}</li>
        <li class="sample">${PART_TEXTS.participant}</li>
        ${hasGone ? html`<li class="gone sample">${PART_TEXTS.gone}</li>` : nothing}
      </ul>
      ${
        scene.missingCount > 0
          ? html`<p class="missing">${scene.missingCount} more at unknown positions</p>`
          : nothing
      }
    </div>`;
  }

  #renderChoice({ number }: SeenCommit): TemplateResult {
    const { commits } = this.#commits;
    const first = commits[0]?.number ?? number;
    const last = commits.at(-1)?.number ?? number;
    return html`<div class="choice" role="group" aria-label="Transaction">
      <button
        type="button"
        aria-label="Previous transaction"
        data-repeats
        ?disabled=${number <= first}
        @click=${() => this.#go(-1)}
      >
        ‹
      </button>
      <span class="number">${number} of ${last}</span>
      <button
        type="button"
        aria-label="Next transaction"
        data-repeats
        ?disabled=${number === last}
        @click=${() => this.#go(1)}
      >
        ›
      </button>
      <button type="button" class="follow" @click=${this.#onFollow}>
        ${this.#isFollowing ? 'Pause' : 'Resume'}
      </button>
    </div>`;
  }

  #renderPhase(
    { name, title, text, beganMs, endedMs, flights }: Phase,
    index: number,
  ): TemplateResult {
    const isShown = index === this.#playback.phase;
    // The decision counts when it is made, as in the outcome above. Its acknowledgements may come much later.
    const atMs = name === 'decision' ? beganMs : endedMs;
    const at = flights.length === 0 ? '' : `${ESTIMATED.has(name) ? '≈ ' : ''}${inMs(atMs)}`;
    return html`<li class="phase ${name} ${isShown ? 'shown' : ''}">
      <button
        type="button"
        tabindex=${isShown ? 0 : -1}
        aria-current=${isShown ? 'step' : 'false'}
        @click=${() => this.#step(index)}
      >
        <span class="title">${title}</span>
        <span class="at">${at}</span>
        <span class="text">${text}</span>
      </button>
    </li>`;
  }

  get #stage(): Stage {
    const widthPx = Math.min(WIDTH_PX_MAX, this.#size.widthPx);
    const peerCount = this.#shown?.trace.items.flatMap(item => item.participants).length ?? 1;
    const labels = { nameLength: LABEL_LENGTH, lineCount: 3 };
    return stageFor({ widthPx, peerCount: Math.min(peerCount, 16), ...labels });
  }

  #show(commit: SeenCommit | undefined): void {
    // A commit that is settled meanwhile arrives as a new trace of the same commit.
    if (commit !== this.#shown) this.#phases = commit ? tellCommit(commit.trace) : [];
    this.#shown = commit;
    this.#name = commit?.name;
  }

  /** Plays one phase again, and stays there. */
  #step(phase: number): void {
    this.#isFollowing = false;
    const last = this.#phases.length - 1;
    const wanted = Math.min(last, Math.max(0, phase));
    this.#playback.play(wanted, wanted);
  }

  /** Plays the previous or next commit, and stays there. */
  #go(by: -1 | 1): void {
    const { commits } = this.#commits;
    const next = commits[commits.findIndex(({ name }) => name === this.#name) + by];
    if (!next) return;
    this.#isFollowing = false;
    this.#show(next);
    this.#playback.play(0, this.#phases.length - 1);
  }

  readonly #onToggle = ({ target }: Event): void => {
    this.#isTechnical = (target as HTMLDetailsElement).open;
    this.requestUpdate();
  };

  readonly #onFollow = (): void => {
    this.#isFollowing = !this.#isFollowing;
    if (!this.#isFollowing) this.#playback.stop();
    this.requestUpdate();
  };

  readonly #onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return; // A shortcut of the browser.
    const { phase } = this.#playback;
    const steps: Readonly<Record<string, () => void>> = {
      ArrowRight: () => this.#step(phase + 1),
      ArrowLeft: () => this.#step(phase - 1),
      Home: () => this.#step(0),
      End: () => this.#step(this.#phases.length - 1),
      ArrowDown: () => this.#go(1),
      ArrowUp: () => this.#go(-1),
    };
    const act = steps[event.key];
    if (!act) return;
    event.preventDefault();
    act();
    void this.updateComplete.then(() => this.#moveFocus());
  };

  /** Moves the focus to the phase that is shown, if another phase had it. */
  #moveFocus(): void {
    const focused = this.shadowRoot?.activeElement;
    if (!focused?.closest('.phases')) return;
    this.renderRoot.querySelector<HTMLElement>('.phase.shown button')?.focus();
  }
}

function renderItems({ trace }: SeenCommit): TemplateResult {
  const isCommitted = trace.outcome === 'committed';
  return html`<ul class="items" part="items" aria-label="Keys">
    ${trace.items.map(
      ({ key, isRead }, index) =>
        html`<li class=${colourOf({ index })}>
          <span class="swatch" aria-hidden="true"></span><bdi>${key}</bdi>
          <span class="what">${isRead ? 'read' : isCommitted ? 'written' : 'not written'}</span>
        </li>`,
    )}
  </ul>`;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-transaction': RingTransaction;
  }
}
