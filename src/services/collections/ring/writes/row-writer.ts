import { CodedError } from '../../../../kit/errors.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
import { passFullVault, upkeepRuns } from '../../../../kit/transactions.ts';
import { sleep } from '../../../../kit/waiting.ts';
import { entryKey } from '../../model/entries.ts';
import { invalid } from '../../model/errors.ts';
import { withFolded } from '../../model/folded.ts';
import {
  isEmbedded,
  indexKey,
  rowKey,
  type NewRow,
  type RowId,
  type StoredRow,
} from '../../model/index-entry.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import type { RowContext } from '../../support/backend.ts';
import { historians } from '../../support/row-changes.ts';
import { leftSignal, type StoreTransaction } from '../../support/store.ts';
import { checkLater } from '../../support/unchecked-changes.ts';
import { missingCheck, refuseMissingCheck } from '../constraints/stored-checks.ts';
import { loadLedger } from '../attachments/on-demand.ts';
import type { IndexRecord, Layout, SchemaRecord } from '../layout.ts';
import { allOf, blaming, planEntry, type Checking } from './entry-writer.ts';
import { makeRoomForAll, planRow } from './planned-row.ts';
import { countRow, inRows } from './row-limit.ts';
import { RowTurns } from './row-turns.ts';

/** Larger rows wait until there is room for them. */
const LARGE_BYTES = 2 ** 14;

/** By then what has asked for it is written, and not in its way. */
const UPKEEP_PAUSE_MS = 200;

/** How often a change may find that its own transaction has changed the same row meanwhile. */
const TURNS_MAX = 256;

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

export interface WriteTerms {
  readonly gate: RowGate;
  /** When the gate checks the constraints. */
  readonly checking: Checking;
  /** Set for an edit of the application, which the `checks` see and the history records. `root`: see `Historian.note`. */
  readonly edit?: { readonly context: RowContext; readonly root?: string };
}

export const UNCHECKED: WriteTerms = { gate: (_, write) => write(), checking: 'never' };

/** The key of an entry that a write uses. `isRead`: the write depends on what is stored there. */
export interface EntryPlace {
  readonly index: IndexRecord;
  readonly key: string;
  readonly isRead: boolean;
}

/**
 * Splits runs that are too large for these rows and their entries, now and then. Before a transaction reads them, as
 * far as that is possible: it would have to run again.
 */
export async function makeRoomFor(
  layout: Layout,
  rows: readonly NewRow[],
  isChecked = true,
): Promise<void> {
  const schema = await layout.schema(1);
  // All keys before the first call: what cannot be indexed is refused here.
  const planned = rows.map(row => planRow(layout, schema, row, isChecked));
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
  { gate, checking, edit }: WriteTerms = UNCHECKED,
): Promise<StoredRow | undefined> {
  const key = rowKey(id);
  // Upkeep finishes the cascade of a merge as an edit, and must not be refused.
  const needsChecks = edit !== undefined && !upkeepRuns.has(tx);
  for (let count = 0; count < TURNS_MAX; count++) {
    const takeTurn = RowTurns.of(tx).begin();
    const place = await layout.rows.locate(tx, key);
    const before = place.value as StoredRow | undefined;
    const changed = await change(before);
    // Another tab may have added an index that this one has not heard of.
    const schema = await layout.schema(place.bounds.schema);
    if (needsChecks && missingCheck(layout, schema) !== undefined) await refuseMissingCheck(layout);
    const { indexes } = schema;
    const after = changed && withFolded(indexes, changed);
    // A row is refused before the first write: a caller may catch that, and commit the rest.
    const writes = await allOf(
      indexes.map(index =>
        blaming(index, () => planEntry({ layout, tx, index, id }, { before, after }, checking)),
      ),
    );
    const uniques = indexes.flatMap(index =>
      after && index.isUnique ? `${index.id} ${indexKey(index, after, id)}` : [],
    );
    // The index entries of a row that has shrunk this far grow, because they now contain it.
    if (indexes[0] && before && after && !isEmbedded(before) && isEmbedded(after)) {
      writes.push(() => passFullVault(tx));
    }
    const { journal } = layout.rows;
    if (journal?.isActive && !isSameValue(before, after)) {
      writes.push(await journal.prepare(tx, place, key, after));
    }
    if (schema.files) {
      const { planAttachments } = await loadLedger(layout.store);
      const holder = { collection: layout.name.slice('collection/'.length), row: id };
      const terms = { fields: schema.files, isChecked: checking !== 'never', store: layout.store };
      writes.push(await planAttachments(tx, holder, { before, after }, terms));
    }
    const planned = { schema, id, before, after };
    const isWritten = await gate(planned, () => {
      if (!takeTurn([`${layout.rows.name} ${key}`, ...uniques])) return false;
      if (after) place.run.put(key, after);
      else if (before) place.run.delete(key);
      try {
        for (const write of writes) write();
      } catch (error) {
        tx.abort(inRows(tx, error)); // The transaction is full, or a quota is. It must not commit the row without the rest.
      }
      countRow(tx);
      if (edit) {
        const { context, root } = edit;
        if (needsChecks) checkLater(tx, { context, id, before, after });
        historians.get(layout.store)?.note(tx, { context, id, before, after }, root);
      }
      return true;
    });
    if (isWritten) return after;
  }
  throw invalid(
    `the row ${JSON.stringify(id)} keeps changing within this transaction: an update function must not write its own row`,
  );
}

/** The entries that rows need. Throws for what cannot be indexed. */
function entriesOf(indexes: readonly IndexRecord[], rows: readonly NewRow[]): EntryPlace[] {
  return rows.flatMap(({ id, row: given }) => {
    const row = withFolded(indexes, given);
    return indexes.flatMap(index => {
      const key = entryKey(index, { id, row }, true);
      if (key === undefined) return [];
      const own = { index, key, isRead: index.isUnique };
      // A stored row of this key may be in the listed part of a span index.
      return index.span ? [own, { index, key: indexKey(index, row, id), isRead: true }] : own;
    });
  });
}

/** Reads what `writeRow` will read for a row that is known already, in one round trip instead of two. */
export async function prepareRow(layout: Layout, tx: StoreTransaction, row: NewRow): Promise<void> {
  const { indexes } = await layout.schema(1);
  // All keys before the first read: what cannot be indexed is refused here.
  const entries = entriesOf(indexes, [row]);
  await Promise.all([
    layout.rows.locate(tx, rowKey(row.id)),
    ...entries.map(({ index, key, isRead }) =>
      isRead ? layout.entries(index).locate(tx, key) : layout.entries(index).runOf(tx, key),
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
  entries: readonly EntryPlace[],
): Promise<void> {
  await Promise.all(entries.map(({ index, key }) => layout.entries(index).runOf(tx, key)));
  const read = entries.filter(({ isRead }) => isRead);
  await Promise.all(read.map(({ index, key }) => layout.entries(index).locate(tx, key)));
}
