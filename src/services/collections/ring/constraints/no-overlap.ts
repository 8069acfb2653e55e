import { codeOf } from '../../../../kit/errors.ts';
import type { RowId, StoredRow } from '../../model/index-entry.ts';
import type { IndexRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { rowsIn } from '../queries/index-reader.ts';
import { openSource } from '../queries/open-source.ts';
import { readWhere } from '../queries/query-steps.ts';
import { RowOrder } from '../../model/queries/row-order.ts';
import type { LocalRows } from '../queries/transaction-query.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import { sourceOf } from '../../model/folded.ts';
import type { PlannedChange } from '../writes/row-writer.ts';
import {
  intervalOf,
  overlapError,
  overlaps,
  ruleOf,
  storedIntervalOf,
  type Interval,
  type IntervalRule,
} from '../../model/constraints/intervals.ts';

/** A few local neighbours suffice: the commit decides. */
const LOCAL_COUNT = 8;

type Change = Omit<PlannedChange, 'schema'>;

/**
 * Throws `overlap`. Stored intervals are disjoint, so only the last one that begins before the end of the new one can
 * reach into it.
 */
export async function checkNoOverlap(
  context: OperationContext,
  tx: StoreTransaction,
  { index, rule }: { readonly index: IndexRecord; readonly rule: IntervalRule },
  change: Change,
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

/** The same against the local rows, so that an offline write is refused at once. */
export function checkLocalOverlaps(
  context: OperationContext,
  local: LocalRows,
  change: Change,
): void {
  const { id, after = {} } = change;
  for (const index of context.indexes) {
    for (const constraint of index.constraints ?? []) {
      const rule = constraint.type === 'noOverlap' && ruleOf(index, constraint);
      const interval = rule && changedInterval(rule, change);
      if (!interval) continue;
      const equal = rule.equal.map(field => [field, after[sourceOf(field)]]);
      const conditions = Object.fromEntries([...equal, [rule.from, { to: after[rule.to] }]]);
      const query = { ...readWhere(conditions, true), order: [rule.from], isReversed: true };
      const order = new RowOrder(query, null, context.key);
      const other = local
        .select(context, order, { size: LOCAL_COUNT })
        ?.rows.find(
          row => order.idOf(row) !== id && overlaps(interval, storedIntervalOf(rule, row)),
        );
      if (other) throw overlapError(rule, id, order.idOf(other));
    }
  }
}

/** Null if there is nothing to check. So the other fields of a row that breaks the rule can still be changed. */
function changedInterval(rule: IntervalRule, { before, after }: Change): Interval | null {
  const fields = [...rule.equal.map(sourceOf), rule.from, rule.to];
  if (!after || (before && fields.every(field => isSameValue(before[field], after[field])))) {
    return null;
  }
  return intervalOf(rule, after);
}
