import { CodedError } from '../../../kit/errors.ts';
import { CollectionError } from '../errors.ts';

/**
 * The code of an `OutboxError`.
 * - `busy`: the outbox is full.
 * - `cancelled`: the action was withdrawn, or it was rejected and then dismissed in another tab.
 * - `outcome-unknown`: the action may have been committed, and the network cannot tell. It is not sent again.
 * - `store-full`: the disk has no room for the action or for the local copy.
 * - `store-failed`: the browser cannot read or write the outbox.
 */
export type OutboxErrorCode =
  | 'busy'
  | 'cancelled'
  | 'outcome-unknown'
  | 'store-full'
  | 'store-failed';

export function leftError(): CollectionError {
  return new CollectionError(
    'aborted',
    'the tab has left the ring; saved actions stay in the outbox',
  );
}

/** The error class of the outbox. Branch on `code`; `message` is for people and may change. */
export class OutboxError extends CodedError<OutboxErrorCode> {
  override name = 'OutboxError';
}
