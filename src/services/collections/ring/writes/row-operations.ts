import { rowKey, type StoredRow } from '../../model/index-entry.ts';
import { visible } from '../../model/schema/row-validator.ts';
import type { RowStep } from '../../support/backend.ts';
import { changesOf } from '../../support/row-changes.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { writeChecked } from '../constraints/checked-write.ts';
import type { OperationContext } from '../operation-context.ts';
import { keepRoomFor, prepareRow, type RowChange } from './row-writer.ts';
import type { WriteMode } from '../../model/constraints/constraint.ts';

/**
 * Applies steps to one row in their order, with one write. A step that throws is skipped. The result of a step is the
 * row after it, or for a deletion whether there was a row.
 */
export async function applySteps(
  context: OperationContext,
  tx: StoreTransaction,
  steps: readonly RowStep[],
  mode?: WriteMode,
): Promise<readonly PromiseSettledResult<unknown>[]> {
  const { layout, validator } = context;
  const [{ id, row: known }] = steps as [RowStep];
  await context.open();
  if (known) await keepRoomFor(layout, { id, row: known }, tx);
  await context.guard(
    tx,
    known ? prepareRow(layout, tx, { id, row: known }) : layout.rows.locate(tx, rowKey(id)),
  );
  context.onWrite(rowKey(id));
  const recorded = changesOf(tx);
  let results: PromiseSettledResult<unknown>[] = [];
  let before: StoredRow | undefined;
  const change: RowChange = async found => {
    // Undo takes back the user's change, not the upgrade that is written with it.
    before = recorded && found ? await validator.current(found) : found;
    results = [];
    let row = before;
    for (const step of steps) {
      try {
        const next = await step.change(row);
        results.push({ status: 'fulfilled', value: next ? visible(next) : row !== undefined });
        row = next;
      } catch (reason) {
        if (steps.length === 1) throw reason;
        results.push({ status: 'rejected', reason });
      }
    }
    if (row && !known) await keepRoomFor(layout, { id, row }, tx);
    return row;
  };
  const after = await writeChecked(context, tx, id, change, mode);
  // Copies, as the caller may write to what it has given or is given.
  recorded?.push({ context, ...structuredClone({ id, before, after }) });
  return results;
}
