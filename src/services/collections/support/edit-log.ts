import type { RowChange } from './row-changes.ts';
import type { StoreTransaction } from './store.ts';

/** What one action of an outbox has done in its transaction. The outbox compares it with what the author saw. */
export interface EditLog {
  /** The writes that the action itself has made. Their rows are as they are stored. */
  readonly written: RowChange[];
  /** The deletions that have only followed from those. */
  readonly cascaded: RowChange[];
  /** When the rows of the cascades were last written, by their names. See `IndexEntry`. */
  readonly writtenMs: Map<string, number | undefined>;
}

/** The log of the action that a transaction is running. Other transactions have none. */
export const editLogs = /* @__PURE__ */ new WeakMap<StoreTransaction, EditLog>();

/** By store: when this tab last wrote a row that a deletion may cascade to, in ms since the epoch. */
export const childWriteTimes = /* @__PURE__ */ new WeakMap<object, number>();

/** Begins a new log, in place of that of the transaction's previous action. */
export function logEdits(tx: StoreTransaction): EditLog {
  const log: EditLog = { written: [], cascaded: [], writtenMs: new Map() };
  editLogs.set(tx, log);
  return log;
}
