import { CodedError } from '../../../../kit/errors.ts';
import { sleep } from '../../../../kit/waiting.ts';
import { CollectionError, invalid } from '../../model/errors.ts';
import { withFolded } from '../../model/folded.ts';
import {
  duplicateValue,
  entryOf,
  hasEntry,
  indexKey,
  rowKey,
  type IndexEntry,
  type RowId,
  type StoredRow,
} from '../../model/index-entry.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import { leftSignal, type StoreTransaction } from '../../support/store.ts';
import type { IndexRecord, Layout, SchemaRecord } from '../layout.ts';
import { makeRoomForAll, planRow, type NewRow } from './planned-row.ts';
import { countRow, inRows } from './row-limit.ts';
import { RowTurns } from './row-turns.ts';

/** Larger rows wait until there is room for them. */
const LARGE_BYTES = 2 ** 14;

/** By then what has asked for it is written, and not in its way. */
const UPKEEP_PAUSE_MS = 200;

/** How often a change may find that its own transaction has changed the same row meanwhile. */
const TURNS_MAX = 256;

export type { NewRow };

/** What becomes of a row: undefined when it is to be deleted. */
export type RowChange = (
  before: StoredRow | undefined,
) => StoredRow | undefined | Promise<StoredRow | undefined>;

/** A change that is about to be written, and the schema by which it is. */
export interface PlannedChange {
  readonly schema: SchemaRecord;
  readonly id: RowId;
  readonly before: StoredRow | undefined;
  readonly after: StoredRow | undefined;
}

/** Throws to refuse a change, or returns the result of `write`. */
export type RowGate = (planned: PlannedChange, write: () => boolean) => boolean | Promise<boolean>;

/** The indexes that rows were refused by, by the error. */
export const refusedBy = new WeakMap<object, IndexRecord>();

/**
 * Splits runs that are too large for these rows and their entries, now and then. Before a transaction reads them, as
 * far as that is possible: it would have to run again.
 */
export async function makeRoomFor(layout: Layout, rows: readonly NewRow[]): Promise<void> {
  const schema = await layout.schema(1);
  // All keys before the first call: what cannot be indexed is refused here.
  const planned = rows.map(row => planRow(layout, schema, row));
  await makeRoomForAll(layout, planned);
}

/**
 * The same for one row, without keeping the caller waiting: a split takes longer than what it is about to write. A few
 * large rows fill a run, though, so for them there must be room first.
 */
export async function keepRoomFor(
  layout: Layout,
  row: NewRow,
  tx?: StoreTransaction,
): Promise<void> {
  if (sizeOf(row.row) > LARGE_BYTES) return makeRoomFor(layout, [row]);
  sleep(layout.environment, UPKEEP_PAUSE_MS, leftSignal(layout.store))
    .then(() => tx?.attempt?.ended) // A split would make a long transaction conflict with its own upkeep.
    .then(() => makeRoomFor(layout, [row]))
    .catch((error: unknown) => {
      // The write itself reports a bad row, and the next write a fault of the ring.
      if (!(error instanceof CodedError)) layout.environment.reportError(error);
    });
}

/** Changes a row together with its entries in all indexes that any tab knows of. */
export async function writeRow(
  layout: Layout,
  tx: StoreTransaction,
  id: RowId,
  change: RowChange,
  gate: RowGate = (_, write) => write(),
): Promise<StoredRow | undefined> {
  const key = rowKey(id);
  for (let count = 0; count < TURNS_MAX; count++) {
    const takeTurn = RowTurns.of(tx).begin();
    const place = await layout.rows.locate(tx, key);
    const before = place.value as StoredRow | undefined;
    const changed = await change(before);
    // Another tab may have added an index that this one has not heard of.
    const schema = await layout.schema(place.bounds.schema);
    const { indexes } = schema;
    const after = changed && withFolded(indexes, changed);
    // A row is refused before the first write: a caller may catch that, and commit the rest.
    const writes = await Promise.all(
      indexes.map(index =>
        blaming(index, () => planEntry({ layout, tx, index, id }, before, after)),
      ),
    );
    const uniques = indexes.flatMap(index =>
      after && index.isUnique ? `${index.id} ${indexKey(index, after, id)}` : [],
    );
    const { journal } = layout.rows;
    if (journal?.isActive && !isSameValue(before, after)) {
      writes.push(await journal.prepare(tx, place, key, after));
    }
    const planned = { schema, id, before, after };
    const isWritten = await gate(planned, () => {
      if (!takeTurn([`${layout.rows.name} ${key}`, ...uniques])) return false;
      if (after) place.run.put(key, after);
      else if (before) place.run.delete(key);
      try {
        for (const write of writes) write();
      } catch (error) {
        tx.abort(inRows(tx, error)); // The transaction is full, and must not commit the row without its entries.
      }
      countRow(tx);
      return true;
    });
    if (isWritten) return after;
  }
  throw invalid(
    `the row ${JSON.stringify(id)} keeps changing within this transaction: an update function must not write its own row`,
  );
}

/** Notes the index of an error in `refusedBy`. */
export async function blaming<T>(index: IndexRecord, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof CollectionError) refusedBy.set(error, index);
    throw error;
  }
}

/** The entries that rows need. Throws for what cannot be indexed. */
function entriesOf(indexes: readonly IndexRecord[], rows: readonly NewRow[]) {
  return rows.flatMap(({ id, row: given }) => {
    const row = withFolded(indexes, given);
    return indexes
      .filter(index => hasEntry(index, row))
      .map(index => ({ index, key: indexKey(index, row, id) }));
  });
}

interface EntryContext {
  readonly layout: Layout;
  readonly tx: StoreTransaction;
  readonly index: IndexRecord;
  readonly id: RowId;
}

/** Returns what makes the entry of one index fit the row. */
async function planEntry(
  context: EntryContext,
  before: StoredRow | undefined,
  after: StoredRow | undefined,
): Promise<() => void> {
  const { layout, tx, index, id } = context;
  // Entries of a backlog stay until it is drained.
  const keyBefore = before && !index.wants ? indexKey(index, before, id) : undefined;
  const keyAfter = after && hasEntry(index, after) ? indexKey(index, after, id) : undefined;
  let remove = (): void => {};
  if (keyBefore !== undefined && keyBefore !== keyAfter && !index.isUnique) {
    const { run } = await layout.entries(index).runOf(tx, keyBefore);
    remove = () => run.delete(keyBefore);
  } else if (keyBefore !== undefined && keyBefore !== keyAfter) {
    const { run, value } = await layout.entries(index).locate(tx, keyBefore);
    // While a unique index is built the entry may be missing, or another row's.
    if ((value as IndexEntry | undefined)?.id === id) remove = () => run.delete(keyBefore);
  }
  if (!after || keyAfter === undefined) return remove;
  const put = await planPut(context, keyAfter, after);
  return () => {
    remove();
    put();
  };
}

/** Throws `duplicate` when another row has the entry of a unique index. */
export async function putEntry(context: EntryContext, key: string, row: StoredRow): Promise<void> {
  (await planPut(context, key, row))();
}

async function planPut(
  { layout, tx, index, id }: EntryContext,
  key: string,
  row: StoredRow,
): Promise<() => void> {
  const entries = layout.entries(index);
  const entry = index.wants ? { id } : entryOf(id, row, layout.environment);
  if (!index.isUnique) {
    const { run } = await entries.runOf(tx, key); // The key has that of the row: no other row can be there.
    return () => run.put(key, entry);
  }
  const { run, value } = await entries.locate(tx, key);
  const other = (value as IndexEntry | undefined)?.id ?? id;
  if (other !== id) throw duplicateValue(index, row, other);
  return () => run.put(key, entry);
}

/** Reads what `writeRow` will read for a row that is known already, in one round trip instead of two. */
export async function prepareRow(layout: Layout, tx: StoreTransaction, row: NewRow): Promise<void> {
  const { indexes } = await layout.schema(1);
  // All keys before the first read: what cannot be indexed is refused here.
  const entries = entriesOf(indexes, [row]);
  await Promise.all([
    layout.rows.locate(tx, rowKey(row.id)),
    ...entries.map(({ index, key }) =>
      index.isUnique ? layout.entries(index).locate(tx, key) : layout.entries(index).runOf(tx, key),
    ),
  ]);
}

/**
 * Reads what `writeRow` will read for new rows, for all of them at once: a transaction reads nothing twice, so they are
 * then written without waiting for each other's reads.
 */
export async function prepareRows(
  layout: Layout,
  tx: StoreTransaction,
  rows: readonly NewRow[],
): Promise<void> {
  // First the bounds: a run that was split meanwhile costs the transaction one key, not one for each row.
  const places = await Promise.all(rows.map(({ id }) => layout.rows.runOf(tx, rowKey(id))));
  const { indexes } = await layout.schema(Math.max(...places.map(({ bounds }) => bounds.schema)));
  await prepareEntries(layout, tx, entriesOf(indexes, rows));
  await Promise.all(rows.map(({ id }) => layout.rows.locate(tx, rowKey(id))));
}

/** The same for entries of indexes. */
export async function prepareEntries(
  layout: Layout,
  tx: StoreTransaction,
  entries: readonly { readonly index: IndexRecord; readonly key: string }[],
): Promise<void> {
  await Promise.all(entries.map(({ index, key }) => layout.entries(index).runOf(tx, key)));
  const unique = entries.filter(({ index }) => index.isUnique);
  await Promise.all(unique.map(({ index, key }) => layout.entries(index).locate(tx, key)));
}
