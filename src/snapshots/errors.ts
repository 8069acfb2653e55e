import { CodedError, TabringError } from '../core/kernel/errors.ts';
import { Checks } from '../kit/checks.ts';

/**
 * The code of a `SnapshotError`. The calls of snapshots can also reject with a `TabringError` or a `FilesError`.
 * - `not-a-snapshot`: the file is of another kind.
 * - `later-format`: a later release of tabring has written the file.
 * - `truncated`: the file ends before its trailer.
 * - `damaged`: a checksum is wrong, or the contents are not those of a snapshot.
 * - `exists`: the store that was to be filled has data already.
 * - `same-network`: the snapshot is of the network to restore into, and `replace` is not set.
 * - `partial`: the snapshot is of a continuation that had no copy of some data, and `allowPartial` is not set.
 */
export type SnapshotErrorCode =
  | 'not-a-snapshot'
  | 'later-format'
  | 'truncated'
  | 'damaged'
  | 'exists'
  | 'same-network'
  | 'partial';

/** The error class of snapshots. Branch on `code`; `message` is for people and may change. */
export class SnapshotError extends CodedError<SnapshotErrorCode> {
  override name = 'SnapshotError';
}

export const checks = new Checks(TabringError);

export function damaged(why: string): SnapshotError {
  return new SnapshotError('damaged', `the snapshot is damaged: ${why}`);
}
