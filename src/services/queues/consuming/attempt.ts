import { TIMER_MS_MAX } from '../../../kit/checks.ts';
import { checks, QueueError } from '../errors.ts';
import type { WorkContext } from '../types.ts';
import type { Settings } from './settings.ts';

/** Null if the handler has succeeded. */
type Failure = { readonly error: unknown } | null;

/** A handler without a timeout is reported after this time, because it may hang. */
export const SLOW_MS: number = 10 * 60_000;

/** The timeout that limits the waits around a handler which has none itself. */
export const USUAL_TIMEOUT_MS = 30_000;

/** How long a handler keeps its key and its slot after its attempt has failed. One that hangs must not stop the queue for good. */
export function overrunMsOf(timeoutMs: number | null): number {
  return Math.min(Math.max(10 * (timeoutMs ?? USUAL_TIMEOUT_MS), 60_000), 3_600_000);
}

export function reportSlow({ definition, onError }: Settings, forMs: number): void {
  const name = JSON.stringify(definition.name);
  const text = `a handler of the queue ${name} has been running for ${Math.round(forMs / 60_000)} minutes, and other messages may wait for it; if it hangs, pass timeoutMs`;
  onError(new QueueError('slow-handler', text));
}

export function handlerTimeout(timeoutMs: number): QueueError {
  return new QueueError('timeout', `the handler did not finish within ${timeoutMs} ms`);
}

/**
 * One run of a `work` handler. It ends with the handler, or when the handler has ignored its signal for too long.
 * Once the signal has fired the attempt has failed, because a handler may return early without throwing.
 */
export class Attempt {
  readonly #settings: Settings;
  readonly #controller = new AbortController();
  #startMs = 0;
  #deadlineMs = -Infinity;
  #cancelTimer = (): void => undefined;
  /** Null before the start and after the end. */
  #resolve: ((failure: Failure) => void) | null = null;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** Never rejects. */
  run(handler: (context: WorkContext) => Promise<unknown>): Promise<Failure> {
    return new Promise(resolve => {
      this.#resolve = resolve;
      this.#startMs = this.#settings.ring.environment.now();
      const allowedMs = this.#settings.timeoutMs ?? SLOW_MS;
      this.#extend(allowedMs);
      const extend = (timeoutMs = allowedMs): void =>
        this.#extend(checks.number('timeoutMs', timeoutMs, [1, TIMER_MS_MAX]));
      handler({ signal: this.#controller.signal, extend }).then(
        () => this.#end(null),
        (error: unknown) => this.#end({ error }),
      );
    });
  }

  /** Fires the handler's signal. */
  interrupt(reason: unknown): void {
    if (!this.#isRunning) return;
    this.#setTimer(overrunMsOf(this.#settings.timeoutMs), () => this.abandon());
    this.#controller.abort(reason);
  }

  /** Stops waiting for a handler that has been interrupted. */
  abandon(): void {
    this.#end(null);
  }

  get #isRunning(): boolean {
    return this.#resolve !== null && !this.#controller.signal.aborted;
  }

  #extend(timeoutMs: number): void {
    const deadlineMs = this.#settings.ring.environment.now() + timeoutMs;
    if (!this.#isRunning || deadlineMs <= this.#deadlineMs) return;
    this.#deadlineMs = deadlineMs;

    const afterMs = Math.round(deadlineMs - this.#startMs);
    if (this.#settings.timeoutMs === null) this.#reportIn(timeoutMs, afterMs);
    else this.#setTimer(timeoutMs, () => this.interrupt(handlerTimeout(afterMs)));
  }

  /** Counts the time in short steps, so that a sleep of the tab does not make a quick handler look slow. */
  #reportIn(leftMs: number, afterMs: number): void {
    if (leftMs > 0) {
      const stepMs = Math.min(leftMs, USUAL_TIMEOUT_MS);
      return this.#setTimer(stepMs, () => this.#reportIn(leftMs - stepMs, afterMs));
    }

    this.#deadlineMs = Infinity; // It is reported once.
    reportSlow(this.#settings, afterMs);
  }

  #setTimer(delayMs: number, callback: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#settings.ring.environment.after(delayMs, callback);
  }

  #end(failure: Failure): void {
    const { aborted, reason } = this.#controller.signal;
    this.#cancelTimer();
    this.#resolve?.(aborted ? { error: reason } : failure);
    this.#resolve = null;
  }
}
