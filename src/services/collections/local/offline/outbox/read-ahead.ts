import { sizeOf } from '../../../model/values/value-size.ts';
import type { RowChange } from '../../../support/row-changes.ts';
import { useIn } from '../../../support/row-steps.ts';
import type { StoreTransaction } from '../../../support/store.ts';

/** More rows would take too many of the transaction's keys from actions that use other rows by now. */
const ROW_COUNT_MAX = 128;

/** The write of a larger row first splits its run, which would make a transaction that has read the run conflict. */
const ROW_BYTES_MAX = 2 ** 14;

/**
 * Reads together the rows that a batch has written in its local runs. A transaction reads nothing twice, so the actions
 * then do not wait for one row after the other. An action that needs a row meets the error of its read again.
 */
export async function readAhead(
  tx: StoreTransaction,
  written: readonly RowChange[],
): Promise<void> {
  const rows = written.slice(0, ROW_COUNT_MAX);
  if (rows.some(({ before, after }) => sizeOf(after ?? before ?? null) > ROW_BYTES_MAX)) return;
  await Promise.allSettled(
    rows.map(({ context, id }) => useIn(context, tx)(all => all.stored(id))),
  );
}
