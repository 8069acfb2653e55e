import { CodedError } from '../../../../../kit/errors.ts';
import { CollectionError } from '../../../model/errors.ts';

/**
 * The code of an `OutboxError`.
 * - `busy`: the outbox is full.
 * - `cancelled`: the action was withdrawn, or it was rejected and then dismissed or retried in another tab, or long ago
 *   in a copy of the profile.
 * - `depends-on-rejected`: the row that the action's author saw was not created, or another row has its key now.
 * - `outcome-unknown`: the action may have been committed, and the network cannot tell. It is not sent again.
 * - `restored`: the network was restored from a backup, and an offline copy is about to lose `rows`. Only for `onError`.
 * - `store-full`: the disk has no room for the action or for the local copy.
 * - `store-failed`: the browser cannot read or write the outbox.
 */
export type OutboxErrorCode =
  | 'busy'
  | 'cancelled'
  | 'depends-on-rejected'
  | 'outcome-unknown'
  | 'restored'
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
  /** For `depends-on-rejected`: the id of the rejected action that would have created the row. Otherwise null. */
  readonly dependsOn: string | null;
  /** For `restored`: the name of the collection. Otherwise null. */
  readonly collection: string | null;
  /** For `restored`: the rows of the copy that the network lacks now, or has with other values. Otherwise empty. */
  readonly rows: readonly Readonly<Record<string, unknown>>[];

  constructor(
    code: OutboxErrorCode,
    message: string,
    details: {
      readonly cause?: unknown;
      readonly dependsOn?: string | undefined;
      readonly collection?: string;
      readonly rows?: OutboxError['rows'];
    } = {},
  ) {
    super(code, message, details);
    this.dependsOn = details.dependsOn ?? null;
    this.collection = details.collection ?? null;
    this.rows = details.rows ?? [];
  }
}
