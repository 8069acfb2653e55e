import {
  changedInterval,
  overlapError,
  overlaps,
  ruleOf,
  storedIntervalOf,
  type IntervalChange,
} from '../../model/constraints/intervals.ts';
import { sourceOf } from '../../model/folded.ts';
import { RowOrder, type RowPage, type RowWindow } from '../../model/queries/row-order.ts';
import type { RowContext } from '../../support/backend.ts';
import { readWhere } from '../../support/query-steps.ts';

/** A few local neighbours suffice: the commit decides. */
const LOCAL_COUNT = 8;

/** Checks `noOverlap` against the local rows, so that an offline write is refused at once. */
export function checkLocalOverlaps(
  context: RowContext,
  select: (order: RowOrder, window: RowWindow) => RowPage | null,
  change: IntervalChange,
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
      const other = select(order, { size: LOCAL_COUNT })?.rows.find(
        row => order.idOf(row) !== id && overlaps(interval, storedIntervalOf(rule, row)),
      );
      if (other) throw overlapError(rule, id, order.idOf(other));
    }
  }
}
