import { CollectionError, type CollectionErrorCode } from '../model/errors.ts';
import type { HistoryChange, HistoryEntry } from './types.ts';

interface Details {
  readonly change: HistoryChange;
  readonly laterEntry: HistoryEntry | null;
  readonly cause?: unknown;
}

/** A revert would overwrite a later edit (`changed`), or break a constraint (the code of that constraint). */
export class RevertError extends CollectionError {
  /** The change that cannot be taken back. It names its row. */
  readonly change: HistoryChange;
  /** The entry that is in the way, as `observe` lists it. Null if that edit has no entry. */
  readonly laterEntry: HistoryEntry | null;

  constructor(
    code: CollectionErrorCode,
    message: string,
    { change, laterEntry, ...rest }: Details,
  ) {
    super(code, message, rest);
    this.change = change;
    this.laterEntry = laterEntry;
  }
}
