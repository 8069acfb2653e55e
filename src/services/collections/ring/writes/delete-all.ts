import { codeOf } from '../../../../kit/errors.ts';
import { asService } from '../../../../kit/transactions.ts';
import { attachmentsOf } from '../../model/attachment.ts';
import { referencesOf } from '../../model/constraints/constraint.ts';
import { inDependencyOrder } from '../../model/constraints/dependency-order.ts';
import { rowKey, type NewRow, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { historians } from '../../support/row-changes.ts';
import type { StoreCallOptions, StoreTransaction } from '../../support/store.ts';
import { KEYS_PER_CHECK } from '../constraints/checked-write.ts';
import { deleteDependents, planDeletion, referrersOf } from '../constraints/deletion.ts';
import type { SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { Batches } from './batches.ts';
import { inRows } from './row-limit.ts';
import { prepareRows, UNCHECKED, writeRow } from './row-writer.ts';

/** Of the 256 keys of a transaction; the rest is for rows that change or move meanwhile. */
const KEYS_MAX = 240;

export interface Deletion {
  /** The stored rows that the query finds. */
  readonly found: AsyncIterable<readonly NewRow[]>;
  /** Whether a row still meets the conditions; checked in the transaction that deletes it. */
  matches(stored: StoredRow): Promise<boolean>;
}

/** Rows that have to be deleted together: one row, or a cycle of references. */
type Unit = readonly NewRow[];

/** Deletes rows, some in each transaction. Returns how many, without those that their deletion cascades to. */
export async function deleteInBatches(
  context: OperationContext,
  deletion: Deletion,
  options: StoreCallOptions,
): Promise<number> {
  const { layout, onWrite } = context;
  const batches = new Batches(() => {});
  let count = 0;
  const remove = async (units: readonly Unit[]): Promise<void> => {
    const rows = units.flat();
    for (const { id } of rows) onWrite(rowKey(id));
    try {
      const work = (tx: StoreTransaction) => deleteSome(context, tx, rows, deletion);
      const removed = await asService(layout.store).transaction(work, options);
      count += removed;
    } catch (error) {
      // Their cascades together may be too large for one transaction.
      if (codeOf(error) !== 'invalid-argument' || units.length === 1) throw error;
      await remove(units.slice(0, units.length >> 1));
      await remove(units.slice(units.length >> 1));
    }
  };
  try {
    // All are read first: reading drops runs that have become empty, which would conflict with the deletions.
    const rows: NewRow[] = [];
    for await (const some of deletion.found) rows.push(...some);
    const schema = await layout.schema(1);
    const units = childrenFirst(context, schema, rows);
    for (const batch of inTransactions(context, schema, units)) {
      const keys = batch.flat().map(({ id }) => rowKey(id));
      await batches.add(keys, () => remove(batch));
      // Rows with attachments share the counters of their quotas, and checks read the neighbours of a row.
      if (
        fileCountOf(schema, batch.flat()) > 0 ||
        schema.checks ||
        ownFields(context, schema).length > 0
      ) {
        await batches.end();
      }
    }
  } finally {
    await batches.end();
  }
  return count;
}

/** Neighbours together, as many as the keys of a transaction allow, and at least one. */
function* inTransactions(
  context: OperationContext,
  schema: SchemaRecord,
  units: readonly Unit[],
): Iterable<readonly Unit[]> {
  // The row and each entry may be in a run of its own, whose bounds count as well.
  const keysPerRow =
    (context.layout.rows.journal?.isActive ? 3 : 2) +
    schema.indexes.reduce((sum, { span }) => sum + (span ? 4 : 2), 0) +
    KEYS_PER_CHECK * referrersOf(context, schema).length;

  let batch: Unit[] = [];
  let keyCount = 0;
  for (const unit of units) {
    const ownCount = keysPerRow + KEYS_PER_CHECK * fileCountOf(schema, unit);
    if (batch.length > 0 && keyCount + ownCount > KEYS_MAX) {
      yield batch;
      batch = [];
      keyCount = 0;
    }
    batch.push(unit);
    keyCount += ownCount;
  }
  if (batch.length > 0) yield batch;
}

/** It only sizes the batches. The transaction reads each row again, and releases the files that it has then. */
function fileCountOf({ files = [] }: SchemaRecord, rows: readonly NewRow[]): number {
  return rows.reduce((sum, { row }) => sum + attachmentsOf(row, files).length, 0);
}

/** The fields that refer to other rows of the same collection. */
function ownFields({ name }: OperationContext, { indexes }: SchemaRecord): string[] {
  return referencesOf(indexes).flatMap(rule => (rule.collection === name ? rule.field : []));
}

function childrenFirst(context: OperationContext, schema: SchemaRecord, rows: NewRow[]): Unit[] {
  const fields = ownFields(context, schema);
  if (fields.length === 0) return rows.map(row => [row]);
  const byId = new Map<unknown, NewRow>(rows.map(row => [row.id, row]));
  const parentsOf = ({ row }: NewRow): NewRow[] => fields.flatMap(one => byId.get(row[one]) ?? []);
  return inDependencyOrder([...byId.values()], parentsOf).reverse();
}

async function deleteSome(
  context: OperationContext,
  tx: StoreTransaction,
  rows: readonly NewRow[],
  deletion: Deletion,
): Promise<number> {
  const { layout } = context;
  const { matches } = deletion;
  historians.get(layout.store)?.join(tx, deletion);
  try {
    await prepareRows(layout, tx, rows);
    const ids = new Set<RowId>();
    for (const { id } of rows) {
      const { value } = await layout.rows.locate(tx, rowKey(id));
      if (value !== undefined && (await matches(value as StoredRow))) ids.add(id);
    }
    if (ids.size === 0) return 0;
    const roots = { context, schema: await layout.schema(1), ids: [...ids] };
    const dependents = await planDeletion(tx, roots, { cascades: true, restricts: true });
    const terms = { ...UNCHECKED, edit: { context } };
    for (const id of ids) await writeRow(layout, tx, id, () => undefined, terms);
    await deleteDependents(tx, roots, dependents);
    return ids.size;
  } catch (error) {
    throw inRows(tx, error);
  }
}
