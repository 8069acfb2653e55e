import { isFinal, TabringError } from '../core/kernel/errors.ts';
import { retryReasonOf } from '../core/kernel/retry.ts';

export { ProblemEvent } from '../api/problem-event.ts';
export { CodedError, isFinal, messageOf, TabringError } from '../core/kernel/errors.ts';
export { isRetryable, retryReasonOf } from '../core/kernel/retry.ts';
export { imported } from '../runtime/part.ts';

/** After these errors of the ring, a transaction has written nothing. */
const UNWRITTEN = new Set(['busy', 'conflict', 'invalid-argument', 'no-majority', 'timeout']);

/**
 * The error in the state of a hook or a controller. Those of tabring have a `code`. What a function of the application
 * throws is passed on unchanged.
 */
export interface ViewError extends Error {
  /** Stable, unlike `message`, so programs can branch on it. */
  readonly code?: string;
}

/** The code of any error that has one. */
export function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}

/** Whether the ring did not decide a call in time. */
export function isContended(error: unknown): boolean {
  return retryReasonOf(codeOf(error)) === 'contended';
}

/** Whether the error comes from the ring, and the same call may succeed later. */
export function isTransient(error: unknown): error is TabringError {
  const reason = error instanceof TabringError && retryReasonOf(error.code);
  return reason === 'contended' || reason === 'unavailable';
}

/** Whether the error says that this tab has left the ring for good. */
export function hasLeft(error: unknown): error is TabringError {
  const code = error instanceof TabringError && error.code;
  return code === 'left' || code === 'superseded' || isFinal(error);
}

/** Whether a transaction that was rejected with this error may still take effect. */
export function mayTakeEffect(error: unknown): error is TabringError {
  return error instanceof TabringError && !UNWRITTEN.has(error.code) && !isVaultFull(error);
}

/** Whether a full vault has refused a write. Unlike at a full disk, the write never takes effect. */
export function isVaultFull(error: unknown): boolean {
  return error instanceof TabringError && error.limit?.name === 'vault-bytes';
}
