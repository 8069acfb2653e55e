import {
  closeOwnStep,
  digestOfState,
  encodeValue,
  FINAL,
  hasNotice,
  newStep,
  noteResult,
  NOTICE,
  tagOfLineage,
  UNKNOWN,
} from '../../../../kit/changes.ts';
import { listConflict } from '../../../../kit/conflicts.ts';
import { rowKey, type NewRow, type StoredRow } from '../../model/index-entry.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { OperationContext } from '../operation-context.ts';
import { writeRow } from '../writes/row-writer.ts';
import { cascadeTargets } from './cascades.ts';
import { addStepWithoutEffect, putTrail, trailIn } from './row-trails.ts';
import { unlessWithoutCopy } from './without-copy.ts';

/*
 * If a founder's merge into a continuation is cut off, the founder sends its rows again, perhaps to the lineage into which
 * that continuation has merged. That lineage may have changed or deleted them since. So a continuation stores a notice
 * for each row that it takes over, and passes it on.
 *
 * The founder's row may also reach that lineage first. So the continuation ends its step with the taken row, and a later
 * edit or deletion is a step of its own. One step for an insertion and its deletion would show no change.
 */

/** Whether this row of the run has been taken over before, and the function that notes it with the resulting row. */
export async function readTaken(
  { store, name, layout }: OperationContext,
  tx: StoreTransaction,
  run: string,
  { id, row }: NewRow,
): Promise<{ readonly isRepeat: boolean; note(result: StoredRow | undefined): Promise<void> }> {
  const trail = await unlessWithoutCopy(store, trailIn(tx, name, rowKey(id)), null);
  // A rebuild moves the same row again, but into another map.
  const move = tagOfLineage(`${run} ${layout.rows.name} ${digestOfState(encodeValue(row))}`);
  const isRepeat = trail !== null && hasNotice(trail, move);
  const note = async (result: StoredRow | undefined): Promise<void> => {
    if (!trail || isRepeat || !store.lineage?.isContinuation) return;
    const notice = { ...newStep(NOTICE + move + NOTICE, FINAL, null, null), own: UNKNOWN };
    addStepWithoutEffect(trail, notice);
    if (result) closeOwnStep(trail, tagOfLineage(store.lineage.id), encodeValue(result));
    putTrail(tx, name, rowKey(id), trail);

    // The row is written even if it is unchanged, because a merge delivers only written records. Say that the founder's
    // row 7 has lost against ours. The next merge would get only the deletion of the founder's 7, and delete ours.
    if (result) await writeRow(layout, tx, id, () => result);
  };
  return { isRepeat, note };
}

/**
 * Notes a row that was rescued from an index. The marks lack it, so the former network delivers it as an insertion, which
 * would undo a deletion since the rescue.
 */
export async function noteRescued(
  { store, name }: Pick<OperationContext, 'store' | 'name'>,
  tx: StoreTransaction,
  { id, row }: NewRow,
): Promise<void> {
  const trail = await unlessWithoutCopy(store, trailIn(tx, name, rowKey(id)), null);
  if (!trail) return;
  const value = encodeValue(row);
  noteResult(trail, tagOfLineage(store.lineage?.id ?? ''), newStep('', FINAL, value, value));
  putTrail(tx, name, rowKey(id), trail);
}

/** Lists a row that has come again after its deletion. A notice can arrive key by key without its row, so it is not dropped. */
export async function listReturned(
  context: OperationContext,
  tx: StoreTransaction,
  { id, row }: NewRow,
): Promise<void> {
  const deletedWith = await cascadeTargets(context);
  const about = {
    collection: context.name,
    id,
    fields: [],
    ...(deletedWith[0] && { deletedWith }),
  };
  listConflict(tx, { kind: 'row', key: rowKey(id), ...about }, { kept: undefined, other: row });
}
