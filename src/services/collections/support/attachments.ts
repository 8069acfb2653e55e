import type { WaitOptions } from '../../../kit/waiting.ts';
import type { Attachment } from '../model/attachment.ts';
import type { RowId } from '../model/index-entry.ts';
import type { StoredRow } from '../model/values/stored-row.ts';
import type { StoreTransaction } from './store.ts';

/** Options of `Collection.file`. There is no default deadline. */
export interface FileOptions extends WaitOptions {
  /** The offset of the first byte. Default 0. */
  readonly from?: number | undefined;
  /** The offset after the last byte. It is clamped to the size. */
  readonly to?: number | undefined;
  /** The media type of the `Blob`. Do not take it from the row if the row's author is not trusted. */
  readonly type?: string | undefined;
}

/** One call of `Collection.file`. */
export interface FileCall {
  readonly id: RowId;
  readonly field: string;
  readonly options: FileOptions;
  /** Reads the row, with its pending edits. */
  row(signal: AbortSignal): Promise<StoredRow | undefined>;
  /** Whether the row has such edits, so that its committed file may not be the one that this tab shows. */
  isPending(): boolean;
}

/** The person on whose behalf a transaction attaches files. */
export interface Attacher {
  /** Rejects unless the person may attach the file. */
  admit(file: Attachment): Promise<Charge>;
  /** The transaction takes the file out of this row. */
  onDetach(collection: string, row: StoredRow, file: Attachment): Promise<void>;
}

export interface Charge {
  /** The person whose quota counts. */
  readonly payer: string;
  /** Called with the write, and with the payer's bytes before it. Throws `over-quota`. */
  settle(usedBytes: number): void;
}

/** Set for the transactions that a gateway runs for a client. */
export const attachers = /* @__PURE__ */ new WeakMap<StoreTransaction, () => Promise<Attacher>>();
