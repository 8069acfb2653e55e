import { CodedError } from './errors.ts';

/**
 * Why a call that failed may succeed later.
 * - `contended`: the ring did not decide in time.
 * - `unavailable`: a peer or a store cannot take the call now.
 * - `unready`: a service lacks something that it is fetching, building or waiting for.
 * - `stopped`: the caller or its peer has stopped. Only another tab, or a new peer, can repeat the call.
 */
export type RetryReason = 'contended' | 'unavailable' | 'unready' | 'stopped';

/** A code means the same in every error class. A call that fails with any other code fails again. */
const REASONS = new Map<unknown, RetryReason>([
  ['conflict', 'contended'],
  ['no-majority', 'contended'],
  ['outcome-unknown', 'contended'],
  ['timeout', 'contended'],
  ['busy', 'unavailable'],
  ['store-failed', 'unavailable'],
  ['store-full', 'unavailable'],
  ['store-lost', 'unavailable'],
  ['unreachable', 'unavailable'],
  ['away', 'unready'],
  ['host-lost', 'unready'],
  ['incomplete', 'unready'],
  ['index-building', 'unready'],
  ['no-host', 'unready'],
  ['nobody-there', 'unready'],
  ['signaling-unreachable', 'unready'],
  ['aborted', 'stopped'],
  ['forgotten', 'stopped'],
  ['left', 'stopped'],
  ['superseded', 'stopped'],
  ['secret-changed', 'stopped'],
  ['vault-deleted', 'stopped'],
]);

export function retryReasonOf(code: unknown): RetryReason | undefined {
  return REASONS.get(code);
}

/**
 * Whether the same call may succeed later. False for errors that are not tabring's. A write that failed with
 * `outcome-unknown` may have taken effect, so repeat it only if it is idempotent.
 */
export function isRetryable(error: unknown): boolean {
  const reason = error instanceof CodedError ? retryReasonOf(error.code) : undefined;
  return reason !== undefined && reason !== 'stopped';
}
