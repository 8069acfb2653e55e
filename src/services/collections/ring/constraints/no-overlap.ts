import { codeOf } from '../../../../kit/errors.ts';
import {
  changedInterval,
  overlapError,
  overlaps,
  storedIntervalOf,
  type IntervalChange,
  type IntervalRule,
} from '../../model/constraints/intervals.ts';
import type { RowId, StoredRow } from '../../model/index-entry.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { IndexRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { rowsIn } from '../queries/index-reader.ts';
import { openSource } from '../queries/open-source.ts';

/**
 * Throws `overlap`. Stored intervals are disjoint, so only the last one that begins before the end of the new one can
 * reach into it.
 */
export async function checkNoOverlap(
  context: OperationContext,
  tx: StoreTransaction,
  { index, rule }: { readonly index: IndexRecord; readonly rule: IntervalRule },
  change: IntervalChange,
): Promise<void> {
  const interval = changedInterval(rule, change);
  if (!interval) return;
  if (!index.isReady) await context.untilBuilt();
  const range = { from: interval.group, to: interval.to, reverse: true, limit: 1 };
  const source = await openSource(context, tx, index, range).catch((error: unknown) => {
    if (codeOf(error) === 'no-index') return null; // The constraint was dropped with its index.
    throw error;
  });
  const isOther = (row: StoredRow): boolean => {
    const own = storedIntervalOf(rule, row);
    return row[context.key] !== change.id && own !== null && own !== 'invalid';
  };
  const [neighbour] = source ? await rowsIn(tx, source, range, isOther) : [];
  if (neighbour && overlaps(interval, storedIntervalOf(rule, neighbour.row))) {
    throw overlapError(rule, change.id, neighbour.row[context.key] as RowId);
  }
}
