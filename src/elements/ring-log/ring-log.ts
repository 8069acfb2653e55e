import { html, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { repeat } from 'lit/directives/repeat.js';
import { english } from '../texts/direction.ts';
import type { TraceData, TraceEntry } from '../../api/events.ts';
import type { Tabring } from '../../api/tabring.ts';
import { BaseElement } from '../shared/base-element.ts';
import { customElement } from '../shared/custom-element.ts';
import { Frame } from '../shared/frame.ts';
import { RingController } from '../shared/ring-controller.ts';
import { controls, theme } from '../shared/theme.ts';
import { styles } from './ring-log.styles.ts';

/** Topics of the ring's trace, and two that the log adds: changes of status, and problems. */
const TOPICS = [
  'status',
  'ring',
  'link',
  'detector',
  'store',
  'bootstrap',
  'lifecycle',
  'problem',
] as const satisfies readonly (TraceEntry['topic'] | 'status' | 'problem')[];

type Topic = (typeof TOPICS)[number];

/** Marks for events that connect this tab to others, separate it from them, or merge two rings. */
const MARKS: { readonly [type in TraceData['type']]?: 'gain' | 'loss' | 'merge' } = {
  'ring.joined': 'gain',
  'link.up': 'gain',
  'detector.alive': 'gain',
  'link.down': 'loss',
  'link.failed': 'loss',
  'detector.suspect': 'loss',
  'ring.isolated': 'loss',
  'ring.mergeStarted': 'merge',
  'ring.merged': 'merge',
};

interface Line {
  readonly number: number;
  readonly atMs: number;
  readonly topic: Topic;
  readonly text: string;
  readonly data?: TraceData;
}

/** A source of log entries: a `Tabring`, or any other object with `trace` events. */
export interface TraceSource {
  on(type: 'trace', listener: (event: { readonly entry: TraceEntry }) => void): () => void;
}

/** Number of lines kept by default: enough to find the cause of an event. */
const LINES_MAX = 300;
/** Within this distance from the end, the log follows new lines. */
const FOLLOW_PX = 24;

/**
 * A log of the peer's activity: its trace, its problems and the changes of its status. It scrolls to the newest line
 * unless the reader has scrolled away from it.
 *
 * @summary A live log of the peer's activity.
 * @csspart filters - The buttons that show and hide topics.
 * @csspart lines - The list of lines, which scrolls.
 * @csspart line - One line.
 * @cssprop --tabring-surface - Background of buttons.
 * @cssprop --tabring-ink - Text.
 * @cssprop --tabring-muted - Times and topics.
 * @cssprop --tabring-line - Borders and thin lines.
 * @cssprop --tabring-tint - Background of the lines.
 * @cssprop --tabring-peer - Marks of links that open, and of peers that are alive.
 * @cssprop --tabring-suspect - Problems, and marks of peers that are gone.
 * @cssprop --tabring-merge - Marks of rings that are merged.
 * @cssprop --tabring-focus - The focus indicator.
 */
@customElement('ring-log')
export class RingLog extends BaseElement {
  static override styles = [theme, english, controls, styles];

  /** Maximum number of lines; older ones are dropped. */
  @property({ type: Number, attribute: 'lines-max' }) linesMax: number | null = LINES_MAX;

  /** While paused, no lines are added; entries that arrive meanwhile are shown afterwards. */
  @property({ type: Boolean, reflect: true }) paused = false;

  /** Topics that can be shown and hidden. */
  @property({ attribute: false }) topics: readonly Topic[] = TOPICS;

  /** Shows elapsed time, as of a simulation whose clock starts at 0, instead of the time of day. */
  @property({ type: Boolean }) elapsed = false;

  /** A source to listen to instead of a ring. */
  @property({ attribute: false }) source: TraceSource | undefined;

  readonly #source = new RingController(this, {
    listeners: {
      trace: ({ entry }) => this.#add(entry),
      problem: ({ error }) => this.#note('problem', `${error.code}: ${error.message}`),
      statuschange: ({ status }) => this.#note('status', status),
    },
    onRing: ring => {
      if (ring) this.#note('status', `${ring.status}, network “${ring.network}”`);
    },
  });
  /** A busy peer adds lines in every frame. In a closed `<details>`, drawing them would cost time for nothing. */
  readonly #frame = new Frame(this, () => {
    if (this.checkVisibility?.() ?? true) this.requestUpdate();
    else this.#updateWhenShown();
  });
  #watcher: IntersectionObserver | undefined;
  readonly #hidden = new Set<Topic>();
  #lines: readonly Line[] = [];
  #shown: readonly Line[] = [];
  #lastNumber = 0;
  #clearedNumber = 0;
  #isFollowing = true;
  #stopSource: (() => void) | undefined;

  /** The ring to listen to; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.#source.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.#source.own = ring;
  }

  /** Removes all lines. */
  clear(): void {
    this.#lines = this.#shown = [];
    this.#clearedNumber = this.#lastNumber;
    this.requestUpdate();
  }

  override connectedCallback(): void {
    super.connectedCallback();
    this.#followSource();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#stopSource?.();
    this.#stopSource = undefined;
    this.#watcher?.disconnect();
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('source')) this.#followSource();
    // Lines name keys.
    if (this.#source.isForgotten) this.#lines = [];
    if (!this.paused || this.#source.isForgotten) this.#shown = this.#lines;
  }

  protected override render(): TemplateResult {
    const lines = this.#shown.filter(({ topic }) => !this.#hidden.has(topic));
    return html`<div class="bar">
        <div class="filters" part="filters" role="group" aria-label="Topics shown">
          ${this.topics.map(topic => this.#renderFilter(topic))}
        </div>
        <button class="pause" type="button" @click=${this.#onPause}>
          ${this.paused ? `Resume (${this.#missed()} new)` : 'Pause'}
        </button>
      </div>
      <ol class="lines" part="lines" aria-label="Event log" tabindex="0" @scroll=${this.#onScroll}>
        ${lines.length === 0 ? html`<li class="empty">No events yet.</li>` : ''}
        ${repeat(
          lines,
          ({ number }) => number,
          line => renderLine(line, this.elapsed),
        )}
      </ol>`;
  }

  protected override updated(): void {
    const list = this.renderRoot.querySelector('.lines');
    if (list && this.#isFollowing && !this.paused) list.scrollTop = list.scrollHeight;
  }

  #renderFilter(topic: Topic): TemplateResult {
    const isShown = !this.#hidden.has(topic);
    return html`<button
      type="button"
      class="filter"
      aria-pressed=${isShown}
      @click=${() => this.#toggle(topic)}
    >
      ${topic}
    </button>`;
  }

  #updateWhenShown(): void {
    this.#watcher ??= new IntersectionObserver((entries, watcher) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
      watcher.disconnect();
      this.requestUpdate();
    });
    this.#watcher.observe(this);
  }

  #followSource(): void {
    this.#stopSource?.();
    this.#stopSource = this.isConnected
      ? this.source?.on('trace', ({ entry }) => this.#add(entry))
      : undefined;
  }

  #missed(): number {
    return this.#lastNumber - (this.#shown.at(-1)?.number ?? this.#clearedNumber);
  }

  #note(topic: Topic, text: string): void {
    this.#add({ atMs: Date.now(), topic, text });
  }

  #add(entry: Omit<Line, 'number'>): void {
    const line = { ...entry, number: ++this.#lastNumber };
    this.#lines = [...this.#lines, line].slice(-(this.linesMax || LINES_MAX));
    this.#frame.request();
  }

  #toggle(topic: Topic): void {
    if (!this.#hidden.delete(topic)) this.#hidden.add(topic);
    this.requestUpdate();
  }

  readonly #onPause = (): void => {
    this.paused = !this.paused;
  };

  readonly #onScroll = (event: Event): void => {
    const list = event.currentTarget as HTMLElement;
    this.#isFollowing = list.scrollHeight - list.scrollTop - list.clientHeight < FOLLOW_PX;
  };
}

function renderLine({ atMs, topic, text, data }: Line, isElapsed: boolean): TemplateResult {
  const mark = (data && MARKS[data.type]) ?? '';
  const at = new Date(atMs);
  const seconds = (atMs / 1_000).toFixed(2);
  return html`<li class="${topic} ${mark}" part="line">
    ${
      isElapsed
        ? html`<time datetime=${`PT${seconds}S`}>${seconds.padStart(7)} s</time>`
        : html`<time datetime=${at.toISOString()}>${clock(at)}</time>`
    }
    <span class="topic">${topic}</span>
    <bdi class="text">${text}</bdi>
  </li>`;
}

/** The local time of day, down to milliseconds, so that the logs of two tabs can be compared. */
function clock(at: Date): string {
  const two = (part: number): string => String(part).padStart(2, '0');
  const millis = String(at.getMilliseconds()).padStart(3, '0');
  return `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}.${millis}`;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-log': RingLog;
  }
}
