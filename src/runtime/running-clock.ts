import { pageClock, type Clock } from './clock.ts';

/** While an alarm is set, the clock is read at least this often. */
const TICK_MS = 1_000;

/** A longer time between two readings was a pause. */
const GAP_MS_MAX = 1_500;

/** A pause counts for this long, so that deadlines also end in a page that runs only long tasks. */
const COUNTED_MS = 100;

/**
 * A clock that stands still while the page does: in a dialog such as `confirm()`, at a breakpoint, or in a long task.
 * Answers wait in the page's queue meanwhile, and a deadline in real time would expire before the page has seen them.
 *
 * Browsers announce no such pause, so the clock infers it from a missed tick. A hidden page shows no dialogs, and its
 * ticks may be throttled, so all of its time counts.
 */
export class RunningClock implements Clock {
  readonly real: Clock;
  readonly #isVisible: () => boolean;
  #pausedMs = 0;
  #readAtMs = 0;
  #alarmCount = 0;
  #isTicking = false;
  #wasVisible = false;

  constructor(real: Clock, isVisible: () => boolean = isPageVisible) {
    this.real = real;
    this.#isVisible = isVisible;
  }

  get isLateWhenHidden(): boolean {
    return this.real.isLateWhenHidden ?? false;
  }

  now(): number {
    const realMs = this.real.now();
    const gapMs = realMs - this.#readAtMs;
    this.#readAtMs = realMs;
    if (gapMs > GAP_MS_MAX && this.#isTicking && (this.#wasVisible || this.#isVisible())) {
      this.#pausedMs += gapMs - COUNTED_MS;
    }
    return realMs - this.#pausedMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    if (delayMs <= 0) return this.real.after(0, callback);
    const dueMs = this.now() + delayMs;
    let pausedMs = this.#pausedMs;
    const ring = (): void => {
      const leftMs = dueMs - this.now();
      if (pausedMs === this.#pausedMs || leftMs <= 0) {
        end();
        return callback();
      }
      pausedMs = this.#pausedMs;
      cancel = this.real.after(leftMs, ring);
    };
    const end = (): void => {
      if (cancel) this.#alarmCount -= 1;
      cancel?.();
      cancel = null;
    };
    this.#alarmCount += 1;
    if (!this.#isTicking) this.#tick();
    let cancel: (() => void) | null = this.real.after(delayMs, ring);
    return end;
  }

  /** Like `AbortSignal.timeout`. */
  timeout(delayMs: number): AbortSignal {
    const late = new AbortController();
    this.after(delayMs, () => late.abort(new DOMException('signal timed out', 'TimeoutError')));
    return late.signal;
  }

  #tick(): void {
    this.now();
    this.#wasVisible = this.#isVisible();
    this.#isTicking = this.#alarmCount > 0;
    if (this.#isTicking) this.real.after(TICK_MS, () => this.#tick());
  }
}

function isPageVisible(): boolean {
  return globalThis.document?.visibilityState === 'visible';
}

/** The clock of this page's peers and deadlines. The page's timer worker starts only with its first alarm. */
export const runningClock: RunningClock = /* @__PURE__ */ new RunningClock({
  now: () => performance.now(),
  after: (delayMs, callback) => pageClock().after(delayMs, callback),
  get isLateWhenHidden() {
    return pageClock().isLateWhenHidden ?? false;
  },
});
