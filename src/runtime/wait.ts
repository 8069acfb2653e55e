import { TabringError } from '../core/kernel/errors.ts';
import { onAbort } from './abort.ts';
import type { Clock } from './clock.ts';

export function aborted(cause?: unknown): TabringError {
  return new TabringError('aborted', 'aborted while waiting', { cause });
}

/** Throws `aborted` if the signal has fired. */
export function throwIfAborted(signal: AbortSignal): void {
  if (signal.aborted) throw aborted(signal.reason);
}

/** Resolves after this long, or rejects with `aborted`. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(aborted(signal.reason));
    const cancel = clock.after(delayMs, () => {
      stop();
      resolve();
    });
    const stop = onAbort(signal, () => {
      cancel();
      reject(aborted(signal?.reason));
    });
  });
}

/** Settles like `promise`, but rejects as soon as the signal fires: with `toError(signal.reason)`, by default `aborted`. */
export function unlessAborted<T>(
  promise: Promise<T>,
  signal: AbortSignal | undefined,
  toError: (reason: unknown) => unknown = aborted,
): Promise<T> {
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    const stop = onAbort(signal, () => reject(toError(signal.reason)));
    promise.then(stop, stop);
    promise.then(resolve, reject);
  });
}

/** Never resolves, and rejects as `unlessAborted` does. It need not be awaited. */
export function untilAborted(
  signal: AbortSignal,
  toError?: (reason: unknown) => unknown,
): Promise<never> {
  const rejected = unlessAborted(new Promise<never>(() => {}), signal, toError);
  rejected.catch(() => {}); // The signal may fire after the work that races it.
  return rejected;
}

/**
 * Runs `work` with a signal that fires when one of these does. Unlike `AbortSignal.any`, it lets go of them when the
 * work ends. A combined signal with listeners would stay in memory, with all that they reach, as long as its sources.
 */
export async function withSignals<T>(
  signals: readonly (AbortSignal | undefined)[],
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const stops = signals.map(signal => onAbort(signal, () => controller.abort(signal?.reason)));
  try {
    return await work(controller.signal);
  } finally {
    for (const stop of stops) stop();
  }
}

/** The clock on which the deadlines of this environment run: see `Environment.running`. */
export function deadlineClock<T>(environment: T & { readonly running?: Clock }): T | Clock {
  return environment.running ?? environment;
}

/** A signal that fires after this delay. Call `stop` when it is no longer needed. */
export function deadline(clock: Clock, delayMs: number): { signal: AbortSignal; stop: () => void } {
  const controller = new AbortController();
  const stop = clock.after(delayMs, () => controller.abort());
  return { signal: controller.signal, stop };
}

/** A promise with methods to settle it. */
export class Deferred<T> {
  readonly reached: Promise<T>;
  #resolve: (value: T) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor() {
    this.reached = new Promise<T>((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.reached.catch(() => {}); // There may be no caller that awaits it.
  }

  reach(value: T): void {
    this.#resolve(value);
  }

  fail(error: unknown): void {
    this.#reject(error);
  }
}
