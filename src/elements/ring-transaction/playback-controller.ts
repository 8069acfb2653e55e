import type { ReactiveController, ReactiveElement } from 'lit';
import { Frame } from '../shared/frame.ts';
import { isMotionWelcome } from '../shared/stillness.ts';

/** The share of a phase's time in which its messages move; after that the picture stands still, to be read. */
const MOTION_SHARE = 0.7;
/** How long the last picture is shown before another commit may follow, in phases. */
const REST_PHASES = 2;
/** Timers may be early by less than this. */
const EARLY_MS = 5;

/**
 * Plays a commit phase by phase, each in the same time, however fast it was. Users who prefer reduced motion see the
 * end of a phase at once.
 */
export class PlaybackController implements ReactiveController {
  phaseMs = 900;
  readonly #host: ReactiveElement;
  readonly #frame: Frame;
  #first = 0;
  #last = 0;
  #startedMs = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(host: ReactiveElement) {
    this.#host = host;
    this.#frame = new Frame(host);
    host.addController(this);
  }

  hostDisconnected(): void {
    clearTimeout(this.#timer);
    this.#startedMs = -Infinity;
  }

  hostUpdated(): void {
    if (this.isPlaying && isMotionWelcome(this.#host)) this.#frame.request();
  }

  /** Plays from the beginning of one phase to the end of another. */
  play(first: number, last: number): void {
    this.#first = isMotionWelcome(this.#host) ? first : last;
    this.#last = last;
    this.#startedMs = performance.now();
    clearTimeout(this.#timer);
    const phaseCount = last - this.#first + 1 + REST_PHASES;
    const overMs = phaseCount * this.phaseMs + EARLY_MS;
    this.#timer = setTimeout(() => this.#host.requestUpdate(), overMs);
    this.#host.requestUpdate();
  }

  /** Stops, and shows the end of the current phase. */
  stop(): void {
    this.#first = this.#last = this.phase;
    this.#startedMs = -Infinity;
    this.#host.requestUpdate();
  }

  /** Whether anything is still to be played. */
  get isPlaying(): boolean {
    return this.#elapsed < this.#last - this.#first + 1;
  }

  /** Whether the last picture has been shown for long enough, so that another commit may follow. */
  get isOver(): boolean {
    return this.#elapsed >= this.#last - this.#first + 1 + REST_PHASES;
  }

  get phase(): number {
    return Math.min(this.#last, this.#first + Math.floor(this.#elapsed));
  }

  /** Progress of the current phase, 0 to 1. */
  get progress(): number {
    if (!this.isPlaying || !isMotionWelcome(this.#host)) return 1;
    return Math.min(1, (this.#elapsed % 1) / MOTION_SHARE);
  }

  /** The time since the start, in phases. */
  get #elapsed(): number {
    const elapsed = (performance.now() - this.#startedMs) / this.phaseMs;
    return Math.min(elapsed, Number.MAX_SAFE_INTEGER);
  }
}
