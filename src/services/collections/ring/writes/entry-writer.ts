import { isSameValue } from '../../../../kit/same-value.ts';
import { storedIntervalOf } from '../../model/constraints/intervals.ts';
import { isSpanIndex, type SpanIndex } from '../../model/constraints/span-index.ts';
import { entryKey, entryValue } from '../../model/entries.ts';
import { CollectionError } from '../../model/errors.ts';
import {
  duplicateValue,
  indexKey,
  type IndexEntry,
  type RowId,
  type StoredRow,
} from '../../model/index-entry.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { IndexRecord, Layout } from '../layout.ts';
import { referencesOf } from '../../model/constraints/constraint.ts';

/** The entry of one row in one index. */
export interface EntryContext {
  readonly layout: Layout;
  readonly tx: StoreTransaction;
  readonly index: IndexRecord;
  readonly id: RowId;
  /** See `IndexEntry`. */
  readonly atMs?: number;
}

/**
 * When the constraints of a write are checked. Upkeep only moves rows that exist, and checks `never`. With `later`, a
 * unique value that another row has is no error, and the row gets no entry for it.
 */
export type Checking = 'now' | 'later' | 'never';

/** A row, and the other row that has its unique value. */
export interface Duplicate {
  readonly index: IndexRecord;
  readonly id: RowId;
  readonly row: StoredRow;
  readonly other: RowId;
}

/** The indexes that rows were refused by, by the error. */
export const refusedBy = new WeakMap<object, IndexRecord>();

/** The rows of each error `duplicate` of a unique index. */
export const duplicates = new WeakMap<object, Duplicate>();

/** The stored rows that upkeep is replacing by their current form. That is no change for which an offline deletion stops. */
export const upgradedRows = new WeakSet<StoredRow>();

const NOTHING = (): void => {};

/** Notes the index of an error in `refusedBy`. */
export async function blaming<T>(index: IndexRecord, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof CollectionError) refusedBy.set(error, index);
    throw error;
  }
}

/** Returns what makes the entry of one index fit the row. */
export async function planEntry(
  context: EntryContext,
  { before, after }: Record<'before' | 'after', StoredRow | undefined>,
  checking: Checking,
): Promise<() => void> {
  const { index, id } = context;
  const { span } = index;
  const isKept = span && isSameValue(storedIntervalOf(span, before), storedIntervalOf(span, after));
  if (isKept && index.isReady) return NOTHING;
  const key = after && entryKey(index, { id, row: after }, checking === 'now' && index.isReady);
  const isUpgrade = checking === 'never' && before !== undefined && upgradedRows.has(before);
  const dated = { ...context, atMs: isUpgrade ? 0 : context.layout.environment.wallMs() };
  const [remove, put] = await allOf([
    before ? planRemoval(context, before, key) : NOTHING,
    after && key !== undefined ? planPut(dated, { key, row: after }, checking) : NOTHING,
  ]);
  return () => {
    remove?.();
    put?.();
  };
}

/** Whether the index finds the rows that a deletion cascades to. */
export function isCascading(index: IndexRecord): boolean {
  return referencesOf([index]).some(({ onDelete }) => onDelete === 'cascade');
}

/** Like `Promise.all`, but it waits for all: a caller may catch a refusal and commit, and then no read must be open. */
export async function allOf<T>(works: readonly (T | Promise<T>)[]): Promise<T[]> {
  return (await Promise.allSettled(works)).map(result => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}

async function planRemoval(
  context: EntryContext,
  row: StoredRow,
  keptKey: string | undefined,
): Promise<() => void> {
  const { layout, tx, index, id } = context;
  if (index.wants) return NOTHING; // Entries of a backlog stay until it is drained.
  if (isSpanIndex(index)) return planSpanRemoval({ ...context, index }, row);
  const key = indexKey(index, row, id);
  if (key === keptKey) return NOTHING;
  if (!index.isUnique) {
    const { run } = await layout.entries(index).runOf(tx, key);
    return () => run.delete(key);
  }
  const { run, value } = await layout.entries(index).locate(tx, key);
  // While a unique index is built or its check is deferred, the entry may be missing, or another row's.
  return (value as IndexEntry | undefined)?.id === id ? () => run.delete(key) : NOTHING;
}

/** The row may be in either part. Its listed entry is read first, as a write there would block the checks of its group. */
async function planSpanRemoval(
  { layout, tx, index, id }: EntryContext & { readonly index: SpanIndex },
  row: StoredRow,
): Promise<() => void> {
  const map = layout.entries(index);
  const listed = indexKey(index, row, id);
  const sorted = entryKey(index, { id, row }, true);
  const [list, place] = await Promise.all([
    map.locate(tx, listed),
    sorted === undefined ? undefined : map.runOf(tx, sorted),
  ]);
  return () => {
    if (list.value !== undefined) list.run.delete(listed);
    if (sorted !== undefined) place?.run.delete(sorted);
  };
}

/** Throws `duplicate` when another row has the entry of a unique index, unless that is checked `later`. */
export async function putEntry(
  context: EntryContext,
  entry: { readonly key: string; readonly row: StoredRow },
  checking: Checking = 'never',
): Promise<void> {
  (await planPut(context, entry, checking))();
}

async function planPut(
  { layout, tx, index, id, atMs }: EntryContext,
  { key, row }: { readonly key: string; readonly row: StoredRow },
  checking: Checking,
): Promise<() => void> {
  const entries = layout.entries(index);
  const plain = entryValue(index, { id, row }, layout.environment);
  const entry =
    atMs !== undefined && isCascading(index) ? { ...(plain as IndexEntry), atMs } : plain;
  if (!index.isUnique) {
    const { run } = await entries.runOf(tx, key); // The key has that of the row: no other row can be there.
    return () => run.put(key, entry);
  }
  const { run, value } = await entries.locate(tx, key);
  const other = (value as IndexEntry | undefined)?.id ?? id;
  if (other === id) return () => run.put(key, entry);
  if (checking === 'later') return NOTHING;
  const error = duplicateValue(index, row, { id, other });
  duplicates.set(error, { index, id, row, other });
  throw error;
}
