import { doubledMs } from '../core/kernel/backoff.ts';
import type { CallOptions, Environment } from '../index.ts';
import { onAbort } from '../runtime/abort.ts';
import { unlessAborted, deadlineClock, withSignals } from '../runtime/wait.ts';

export {
  afterStandstill,
  NO_PROGRESS,
  progressOf,
  setProgress,
} from '../api/lifecycle/progress.ts';
export { onAbort } from '../runtime/abort.ts';
export { deadlineClock, Deferred, unlessAborted, withSignals } from '../runtime/wait.ts';

type Timers = Pick<Environment, 'after'>;

/** Cancellation and deadline: every call of a service that can wait takes them. */
export interface WaitOptions {
  /** Cancels the call, which then rejects with `aborted`. */
  readonly signal?: AbortSignal | undefined;
  /** The deadline in ms, after which the call rejects with `timeout`. */
  readonly timeoutMs?: number | undefined;
}

/** `WaitOptions` without undefined values, as the calls of the ring take them. */
export type Wait = Pick<CallOptions, 'signal' | 'timeoutMs'>;

/** An error class that has the codes of `WaitOptions`. */
export type WaitErrorClass = new (
  code: 'aborted' | 'timeout',
  message: string,
  options?: { cause?: unknown },
) => Error;

/** Resolves after the delay, or as soon as the signal fires. Never rejects. */
export function sleep(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise(resolve => {
    const end = (): void => {
      cancel();
      stop();
      resolve();
    };
    const cancel = timers.after(delayMs, end);
    const stop = onAbort(signal, end);
  });
}

/** Options for the steps of one call. Each step that reads `timeoutMs` gets the time that is left of the deadline. */
export function sharedDeadline<Options extends WaitOptions>(
  environment: Pick<Environment, 'now'>,
  options: Options,
): Options {
  if (options.timeoutMs === undefined) return options;
  const clock = deadlineClock(environment);
  const endMs = clock.now() + options.timeoutMs;
  return {
    ...options,
    get timeoutMs() {
      return Math.max(1, Math.round(endMs - clock.now()));
    },
  };
}

export { doubledMs };

/** The pause after so many failures in a row: from 50 ms, doubling up to 2 s, with jitter. */
export function backoffMs(environment: Pick<Environment, 'random'>, failureCount: number): number {
  return doubledMs(50, failureCount, 2_000) * (0.5 + environment.random() / 2);
}

/**
 * Runs `work`, and rejects with `aborted` or `timeout` of the error class as soon as the caller gives up. The signal
 * of the work fires then, with that error as its reason. Without `timeoutMs` there is no deadline.
 */
export async function withTimeout<T>(
  timers: Timers,
  { signal, timeoutMs }: WaitOptions,
  WaitError: WaitErrorClass,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const stop = onAbort(signal, () =>
    controller.abort(new WaitError('aborted', 'the call was aborted', { cause: signal?.reason })),
  );
  controller.signal.throwIfAborted();
  const expire = (): void =>
    controller.abort(new WaitError('timeout', `the call timed out after ${timeoutMs} ms`));
  const cancel =
    timeoutMs === undefined ? undefined : deadlineClock(timers).after(timeoutMs, expire);
  try {
    return await unlessAborted(work(controller.signal), controller.signal, reason => reason);
  } finally {
    cancel?.();
    stop();
  }
}

/** Only the signal and the deadline of these options, to be passed on to another call. */
export function waitOf({ signal, timeoutMs }: WaitOptions): Wait {
  return { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) };
}

/**
 * Puts one deadline on work of several calls. Unlike `withTimeout`, it leaves the caller's signal to these calls, so an
 * abort keeps their error class.
 */
export function withDeadline<T>(
  timers: Timers,
  { signal, timeoutMs }: WaitOptions,
  WaitError: new (code: 'timeout', message: string) => Error,
  work: (wait: Wait) => Promise<T>,
): Promise<T> {
  if (timeoutMs === undefined) return work(waitOf({ signal }));
  return withTimeout(timers, { timeoutMs }, WaitError as WaitErrorClass, late =>
    withSignals([signal, late], either => work({ signal: either, timeoutMs })),
  );
}
