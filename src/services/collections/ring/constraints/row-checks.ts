import { referencesOf } from '../../model/constraints/constraint.ts';
import { changedInterval } from '../../model/constraints/intervals.ts';
import { isSpanIndex, spanIndexesFor } from '../../model/constraints/span-index.ts';
import { indexKey } from '../../model/index-entry.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { findIndex, type IndexRecord, type SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { allOf } from '../writes/entry-writer.ts';
import type { PlannedChange } from '../writes/row-writer.ts';
import { checkNoOverlap, isCheckable } from './no-overlap.ts';
import { checkParent } from './references.ts';

/** Whether each index that a check needs exists and is complete, and no tab can write without the `checks`. */
// Stored: a schema from before 0.5.0 has no span index.
export function isEnforced(schema: SchemaRecord): boolean {
  const isComplete = ({ isUnique, span, isReady }: IndexRecord): boolean =>
    isReady || !(isUnique || span);
  return schema.indexes.every(isComplete) && !lacksSpans(schema) && !schema.hasNewChecks;
}

export function lacksSpans(schema: SchemaRecord): boolean {
  return spanIndexesFor(schema).some(index => !findIndex(schema, index));
}

/** Whether the change has to wait for an index. Other changes go on, such as the deletion of a duplicate. */
export function needsUnbuilt({ schema, id, before, after }: PlannedChange): boolean {
  if (!after || isEnforced(schema)) return false;
  const isNew = (index: IndexRecord): boolean =>
    index.isUnique && (!before || indexKey(index, before, id) !== indexKey(index, after, id));
  return (
    schema.hasNewChecks === true ||
    schema.indexes.some(index => !index.isReady && isNew(index)) ||
    spanIndexesFor(schema).some(
      index =>
        index.span && !isCheckable(schema, index) && changedInterval(index.span, before, after),
    )
  );
}

/** Checks the intervals and the references that a write has changed. Unique values are checked with their entries. */
export async function checkRow(
  context: OperationContext,
  tx: StoreTransaction,
  planned: PlannedChange,
): Promise<void> {
  const { schema, id, before, after } = planned;
  const intervals = schema.indexes.filter(isSpanIndex).map(async index => {
    const interval = changedInterval(index.span, before, after);
    if (interval) await checkNoOverlap(context, tx, { index, id, interval });
  });
  await allOf([...intervals, checkParents(context, tx, planned)]);
}

export async function checkParents(
  context: OperationContext,
  tx: StoreTransaction,
  { schema, id, before, after: row }: PlannedChange,
): Promise<void> {
  if (!row) return;
  const rules = referencesOf(schema.indexes).filter(({ field }) => row[field] !== before?.[field]);
  await allOf(rules.map(rule => checkParent(context, tx, rule, { id, row })));
}
