import { TIMER_MS_MAX } from '../../../kit/checks.ts';
import type { Environment } from '../../../index.ts';
import { checks, QueueError } from '../errors.ts';
import type { WorkContext } from '../types.ts';

/** Null if the handler has succeeded. */
type Failure = { readonly error: unknown } | null;

/** How long a handler keeps its key and its slot after its timeout. One that hangs must not stop the queue for good. */
export function overrunMsOf(timeoutMs: number): number {
  return Math.min(Math.max(10 * timeoutMs, 60_000), 3_600_000);
}

export function handlerTimeout(timeoutMs: number): QueueError {
  return new QueueError('timeout', `the handler did not finish within ${timeoutMs} ms`);
}

/**
 * One run of a `work` handler. It ends with the handler, or when the handler has ignored its signal for too long.
 * Once the signal has fired the attempt has failed, because a handler may return early without throwing.
 */
export class Attempt {
  readonly #environment: Environment;
  readonly #timeoutMs: number;
  readonly #controller = new AbortController();
  #startMs = 0;
  #deadlineMs = -Infinity;
  #cancelTimer = (): void => undefined;
  /** Null before the start and after the end. */
  #resolve: ((failure: Failure) => void) | null = null;

  constructor(environment: Environment, timeoutMs: number) {
    this.#environment = environment;
    this.#timeoutMs = timeoutMs;
  }

  /** Never rejects. */
  run(handler: (context: WorkContext) => Promise<unknown>): Promise<Failure> {
    return new Promise(resolve => {
      this.#resolve = resolve;
      this.#startMs = this.#environment.now();
      this.#extend(this.#timeoutMs);
      const extend = (timeoutMs = this.#timeoutMs): void =>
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
    this.#setTimer(overrunMsOf(this.#timeoutMs), () => this.abandon());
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
    const deadlineMs = this.#environment.now() + timeoutMs;
    if (!this.#isRunning || deadlineMs <= this.#deadlineMs) return;
    this.#deadlineMs = deadlineMs;
    this.#setTimer(timeoutMs, () =>
      this.interrupt(handlerTimeout(Math.round(deadlineMs - this.#startMs))),
    );
  }

  #setTimer(delayMs: number, callback: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#environment.after(delayMs, callback);
  }

  #end(failure: Failure): void {
    const { aborted, reason } = this.#controller.signal;
    this.#cancelTimer();
    this.#resolve?.(aborted ? { error: reason } : failure);
    this.#resolve = null;
  }
}
