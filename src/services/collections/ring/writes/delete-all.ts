import { asService } from '../../../../kit/transactions.ts';
import { Batches } from './batches.ts';
import { KEYS_PER_CHECK, prepareChecks, writeChecked } from '../constraints/checked-write.ts';
import { rowKey, type StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';
import { prepareRows, type NewRow } from './row-writer.ts';
import type { StoreCallOptions, StoreTransaction } from '../../support/store.ts';

/** Of the 256 keys of a transaction; the rest is for rows that change or move meanwhile. */
const KEYS_MAX = 240;

export interface Deletion {
  /** The stored rows that the query finds. */
  readonly found: AsyncIterable<readonly NewRow[]>;
  /** Whether a row still meets the conditions; checked in the transaction that deletes it. */
  matches(stored: StoredRow): Promise<boolean>;
}

/** Deletes rows, some in each transaction. Returns how many. */
export async function deleteInBatches(
  context: OperationContext,
  deletion: Deletion,
  options: StoreCallOptions,
): Promise<number> {
  const { layout, onWrite } = context;
  const batches = new Batches(() => {});
  let count = 0;
  const remove = async (tx: StoreTransaction, rows: readonly NewRow[]): Promise<number> => {
    await prepareRows(layout, tx, rows);
    await prepareChecks(
      context,
      tx,
      rows.map(({ id }) => ({ id, row: undefined })),
    );
    let removed = 0;
    for (const { id } of rows) {
      const { value } = await layout.rows.locate(tx, rowKey(id));
      if (value === undefined || !(await deletion.matches(value as StoredRow))) continue;
      await writeChecked(context, tx, id, () => undefined);
      removed += 1;
    }
    return removed;
  };
  try {
    // All are read first: reading drops runs that have become empty, which would conflict with the deletions.
    const rows: NewRow[] = [];
    for await (const some of deletion.found) rows.push(...some);
    const { indexes, referrers = [] } = await layout.schema(1);
    // The row and each entry may be in a run of its own, whose bounds count as well.
    const keysPerRow =
      (layout.rows.journal?.isActive ? 3 : 2) +
      2 * indexes.length +
      KEYS_PER_CHECK * referrers.length;
    const size = Math.max(1, Math.floor(KEYS_MAX / keysPerRow));
    for (let at = 0; at < rows.length; at += size) {
      const batch = rows.slice(at, at + size);
      const keys = batch.map(({ id }) => rowKey(id));
      await batches.add(keys, async () => {
        for (const key of keys) onWrite(key);
        const removed = await asService(layout.store).transaction(tx => remove(tx, batch), options);
        count += removed;
      });
    }
  } finally {
    await batches.end();
  }
  return count;
}
