import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `QueueError`. Calls of queues and topics can also reject with a `TabringError`.
 * - `invalid-argument`: a name, an option or a message is not valid. Nothing was changed.
 * - `mismatch`: the queue exists with another number of lanes.
 * - `busy`: a lane is full, or another limit is reached. The message was not stored.
 * - `timeout`: the deadline passed. The message was not stored.
 * - `no-majority`: too few replicas are online, or the network continues without a majority.
 * - `outcome-unknown`: the message may or may not be stored. Send it again with the same `id`.
 * - `aborted`: the caller's `AbortSignal` fired. A message that was under way may still be stored.
 * - `crashed`: a tab stopped while it handled the message. This is the error of a dead letter.
 * - `dead-letter`: a message has failed on every attempt, and was set aside. `cause` is its last error.
 * - `slow-handler`: a handler without `timeoutMs` has been running for ten minutes. It goes on.
 * - `dead-letters-full`: a lane has stopped because there is no room for another dead letter.
 * - `damaged`: a stored row of the queue is not valid.
 */
export type QueueErrorCode =
  | 'invalid-argument'
  | 'mismatch'
  | 'busy'
  | 'timeout'
  | 'no-majority'
  | 'outcome-unknown'
  | 'aborted'
  | 'crashed'
  | 'dead-letter'
  | 'slow-handler'
  | 'dead-letters-full'
  | 'damaged';

/** The error class of queues and topics. Branch on `code`; `message` is for people and may change. */
export class QueueError extends CodedError<QueueErrorCode> {
  override name = 'QueueError';
}

export const checks: Checks = new Checks(QueueError);

/** Shorthand for the most frequent error. */
export function invalid(message: string): QueueError {
  return new QueueError('invalid-argument', message);
}
