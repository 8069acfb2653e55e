import { TabringError, type Environment, type TabringErrorCode } from '../../index.ts';

const TRANSIENT: ReadonlySet<TabringErrorCode> = new Set([
  'busy',
  'conflict',
  'no-majority',
  'outcome-unknown',
  'store-failed',
  'store-full',
  'store-lost',
  'timeout',
  'unreachable',
]);

const UNWRITTEN: ReadonlySet<TabringErrorCode> = new Set([
  'busy',
  'conflict',
  'invalid-argument',
  'no-majority',
  'timeout',
]);

/** Whether the error comes from the ring, and the same call may succeed later. */
export function isTransient(error: unknown): error is TabringError {
  return error instanceof TabringError && TRANSIENT.has(error.code);
}

/** Whether the error says that this tab has left the ring for good. */
export function hasLeft(error: unknown): error is TabringError {
  return error instanceof TabringError && (error.code === 'left' || error.code === 'superseded');
}

/** Whether a transaction that was rejected with this error may still take effect. */
export function mayTakeEffect(error: unknown): error is TabringError {
  return error instanceof TabringError && !UNWRITTEN.has(error.code);
}

/** Resolves after the delay, or as soon as the signal fires. */
export function sleep(
  environment: Environment,
  delayMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise(resolve => {
    const end = (): void => {
      cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const cancel = environment.after(delayMs, end);
    signal?.addEventListener('abort', end);
  });
}

/** The pause after so many failures in a row: from 50 ms, doubling up to 2 s, with jitter. */
export function backoffMs(environment: Environment, failureCount: number): number {
  return Math.min(50 * 2 ** failureCount, 2_000) * (0.5 + environment.random() / 2);
}
