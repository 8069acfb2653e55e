import { checkAwaited } from '../../../../../kit/unawaited.ts';
import type { RowId, StoredRow } from '../../../model/index-entry.ts';
import { creationsOf, ID_COUNT_MAX, withCreations } from '../../../model/values/creation.ts';
import type { RowContext, RowStep } from '../../../support/backend.ts';
import { rowName } from '../../../support/row-changes.ts';
import { stepFilters, useIn, withFilter } from '../../../support/row-steps.ts';
import type { StoreTransaction } from '../../../support/store.ts';
import { OutboxError } from '../disk/errors.ts';
import {
  idOf,
  type Action,
  type Expected,
  type Rejection,
  type Retry,
  type RunHashes,
  type SavedAction,
  type SeenRow,
} from '../disk/records.ts';
import { drawListeners } from './action-ids.ts';
import type { ActionWork } from './catalog.ts';
import { effectOf, insertionOf, nameHash, RunRecord, type UsedRow } from './run-record.ts';
import { isConflict } from './joined-edits.ts';

/*
 * An edit applies only to the row that its author saw.
 *
 * 1. A row that an action creates has the same creation id in every run, so later actions can name it while it is pending.
 * 2. An action fails if it has written, referred to or read by its key a row that a rejected action would have created.
 *    The same holds for a deletion if a rejected action would have moved a row out of its cascade.
 * 3. It also fails if it writes a row that lacks the creation id that it has seen. A row without any id passes.
 * 4. If a `put` saw no row, but finds one, the row gets its creation id as a further one.
 *
 * A named action may take another course at its commit than in the run that its author saw:
 *
 * 5. A row that it finds instead of creating it gets its creation id only if the two runs are otherwise the same.
 * 6. A row whose key comes from an id without a name gets another creation id if the ids may have shifted.
 * 7. A row that it was seen to create is only promised. A later action fails if it would create that row itself.
 * 8. That action also fails if it refers to the row, and the row is missing or another one.
 * 9. So does an action that reads another row under that key, and writes anything.
 *
 * An action that updates a promised row, and would create it if it were missing, is exempt from 2, 3 and 7 to 9:
 *
 * 10. It fails only if the promising action has lost a claim: it has left another row unwritten, and has given another
 *     result than its author saw. Any other action that finds a row leaves a share among the row's creation ids.
 */

/** The work of an action under the rules above, for a transaction or a draft. `record` gets the run of a named action. */
export function guarded(
  action: Action,
  work: ActionWork,
  isRejected: (id: string) => boolean,
  record = new RunRecord(),
): ActionWork {
  const { creation: own = idOf(action) } = action;
  return async tx => {
    const orphaned = orphanError(action, isRejected);
    if (orphaned) tx.abort(orphaned);
    guardSteps(tx, action.seen ?? [], own);
    if (action.kind !== 'named') return await work(tx);
    drawListeners.set(tx, id => record.onDraw(id));
    record.result = await withFilter(tx, record.filter, () => work(tx));
    await checkReads(tx, record, action.seen ?? [], own);
    for (const [{ context, id }, idsOf] of action.run ? corrections(record, action.run, own) : []) {
      checkAwaited(tx); // Otherwise such a call could end in time.
      const change: RowStep['change'] = async row => row && withCreations(row, idsOf(row));
      await useIn(context, tx)(rows => rows.apply({ id, change }, { isDeferred: true }));
    }
    return record.result;
  };
}

/** Rules 1, 3, 4, 7, 8 and 10. The action fails even if it catches their errors. */
function guardSteps(tx: StoreTransaction, seen: readonly SeenRow[], own: string): void {
  const byName = new Map(seen.map(row => [rowName(row.collection, row.id), row]));
  const met = new Set<SeenRow | undefined>();
  const checkParents = async (context: RowContext, before?: StoredRow, after?: StoredRow) => {
    for (const { parent, id } of newParentsOf(context, before, after)) {
      const known = byName.get(rowName(parent.name, id));
      if (!known?.isPromised || met.has(known)) continue;
      const row = await useIn(parent, tx)(rows => rows.stored(id));
      if (!row || isAnotherRow(row, known, own)) tx.abort(dependencyError(known));
    }
  };
  stepFilters.set(tx, (context, step) => {
    const known = byName.get(rowName(context.name, step.id));
    const change: RowStep['change'] = async before => {
      if (before && known && isAnotherRow(before, known, own)) tx.abort(dependencyError(known));
      const after = await step.change(before);
      if (before) met.add(known);
      if (!after) return after;
      if (known?.isPromised && !met.has(known)) tx.abort(dependencyError(known));
      await checkParents(context, before, after);
      if (known?.shares !== undefined) {
        // Later edits were made for the same promised row.
        return before ? after : withCreations(after, [own, shareOf(known.shares)]);
      }
      // A step without `row` is an undo, which brings a row back with its former id.
      if (!before) return step.row ? withCreations(after, [own]) : after;
      return known?.creation === null ? withCreations(after, [...creationsOf(before), own]) : after;
    };
    return { ...step, change };
  });
}

/** Rule 9. The rows that the action has written are checked already. */
async function checkReads(
  tx: StoreTransaction,
  record: RunRecord,
  seen: readonly SeenRow[],
  own: string,
): Promise<void> {
  for (const known of record.hasWritten ? seen : []) {
    const used = record.rows.get(rowName(known.collection, known.id));
    if (!known.isPromised || used?.writes.length !== 0) continue;
    checkAwaited(tx); // A call that the action has not awaited could end during this read.
    const row = await useIn(used.context, tx)(rows => rows.stored(known.id));
    if (row && isAnotherRow(row, known, own)) tx.abort(dependencyError(known));
  }
}

/** Rules 4 to 6 and 10 for a named action: the rows whose creation ids are to change after its run, and how. */
function corrections(
  record: RunRecord,
  { outline, answer, created }: RunHashes,
  own: string,
): (readonly [UsedRow, (row: StoredRow) => string[]])[] {
  const seen = new Map(created.map(([name = 0, ...marks]) => [name, marks]));
  const rows = [...record.rows.values()];
  const awaited = seen.size > 0 ? rows.filter(row => seen.has(nameHash(row))) : [];
  const found = awaited.filter(({ use }) => use !== 'created');
  const isSameRun =
    found.length > 0 &&
    // An action that finds another row than its own, and does nothing, may have lost a claim.
    (record.hasWritten || found.every(row => insertionOf(row) === seen.get(nameHash(row))?.[0])) &&
    awaited.length === seen.size &&
    awaited.every(row => row.use !== 'created' || effectOf(row) === seen.get(nameHash(row))?.[0]) &&
    record.outline(seen) === outline;
  const adopted = found.filter(({ use }) => isSameRun || use === 'replaced');
  const isAnsweredAlike = found.length > 0 && (answer === undefined || answer === record.answer());
  const shared = found.filter(
    row => (isAnsweredAlike || row.writes.length > 0) && !adopted.includes(row),
  );
  const mayBeShifted = (row: UsedRow): boolean =>
    !record.marksOf(row).some((mark, at) => mark === seen.get(nameHash(row))?.[at]);
  const shifted = rows.filter(row => record.hasUnnamedKey(row) && mayBeShifted(row));
  return [
    ...adopted.map(row => [row, (stored: StoredRow) => [...creationsOf(stored), own]] as const),
    ...shared.map(
      row => [row, (stored: StoredRow) => [...creationsOf(stored), shareOf(own)]] as const,
    ),
    // A later edit may have been made on a run that had this row already, after the copy had changed.
    ...shifted.map(row => [row, () => [`${own}~${effectOf(row).toString(36)}`]] as const),
  ];
}

/** The rows that a change begins to refer to. */
export function newParentsOf(
  context: RowContext,
  before: StoredRow | undefined,
  after: StoredRow | undefined,
): { readonly parent: RowContext; readonly id: RowId }[] {
  return context.constraints.flatMap(
    ({
      constraint,
      parent,
      index: {
        fields: [field = ''],
      },
    }) => {
      const id = after?.[field];
      const isNew = (typeof id === 'string' || typeof id === 'number') && id !== before?.[field];
      return constraint.type === 'references' && isNew ? { parent: parent ?? context, id } : [];
    },
  );
}

/** The error of rule 2; null if the action passes it. */
export function orphanError(
  { seen }: Action,
  isRejected: (id: string) => boolean,
): OutboxError | null {
  const orphan = seen?.find(({ by }) => by !== undefined && isRejected(by));
  return orphan ? dependencyError(orphan, orphan.by) : null;
}

function isAnotherRow(
  row: StoredRow,
  { creation, shares, takesAny }: SeenRow,
  own: string,
): boolean {
  const ids = creationsOf(row);
  if (shares === undefined) {
    return creation !== null && !ids.some(id => ['', creation, own].includes(id));
  }
  if (takesAny) return false;
  // Many people have written a row with so many ids, and their shares may have displaced this one.
  if (ids.length >= ID_COUNT_MAX) return false;
  return !ids.some(id => ['', shares, shareOf(shares), own].includes(id));
}

/** Says that the action with this creation id has accepted a row, without making that row its own. */
function shareOf(creation: string): string {
  return `${creation}+`;
}

function dependencyError({ collection, id }: SeenRow, dependsOn?: string): OutboxError {
  const row = `the row ${JSON.stringify(id)} of ${collection}`;
  const text =
    dependsOn === undefined
      ? `${row} is not the one that this edit was made for: that row is gone, or was never created`
      : `the action ${dependsOn} was rejected, so it has not created or moved ${row}`;
  return new OutboxError('depends-on-rejected', text, { dependsOn });
}

/** The action with this id, and those that depend on it directly or indirectly. `actions` are in the outbox's order. */
export function withDependents(id: string, actions: readonly SavedAction[]): SavedAction[] {
  const ids = new Set<string | undefined>();
  return actions.filter(action => {
    const isMember = idOf(action) === id || action.seen?.some(({ by }) => ids.has(by));
    if (isMember) ids.add(idOf(action));
    return isMember;
  });
}

/**
 * What a retry of this action queues. A dependent that was withdrawn, or may have been committed, stays rejected.
 *
 * The retry does not build on the edits up to the `last` position: they may be newer than it, although they come first. So
 * their values do not count as seen, and it joins none of their rejections. For example, an insert is rejected, its author
 * edits the winner's row, and then retries the insert. That must not undo the edit.
 */
export function toRetry(
  id: string,
  rejections: readonly Rejection[],
  last: number,
  expected?: Expected,
): SavedAction[] {
  const actions = rejections.flatMap(rejection => {
    const { action, failure } = rejection;
    const { name, code } = failure;
    // The user has been shown the other person's change, and has chosen to replace it, but not any later one. The children
    // that have no copy were never shown, so they are not looked at again.
    if (isConflict(rejection) && idOf(action) === id) {
      const { expected: _, contact: _contact, ...unchecked } = action;
      return { ...unchecked, ...(expected && { expected }) };
    }

    const isFinal = name === 'OutboxError' && (code === 'cancelled' || code === 'outcome-unknown');
    return isFinal && idOf(action) !== id ? [] : action;
  });

  return withDependents(id, actions).map(action =>
    action.expected ? { ...action, expected: { ...action.expected, settled: last } } : action,
  );
}

/**
 * Copies of rejected actions. They need new ids, because the receipts list the old ones as decided. They keep what
 * their authors saw: the local rows may be another person's by now.
 */
export function retriesOf(
  actions: readonly SavedAction[],
  newIdentity: () => Pick<Action, 'writer' | 'number' | 'atMs'>,
): Retry[] {
  const newIds = new Map<string | undefined, string>();
  return actions.map(rejected => {
    const seen = rejected.seen?.map(row => {
      const by = newIds.get(row.by);
      return by === undefined ? row : { ...row, by };
    });
    const creation = rejected.creation ?? idOf(rejected);
    const action: Action = { ...rejected, ...newIdentity(), creation, ...(seen && { seen }) };
    newIds.set(idOf(rejected), idOf(action));
    return { rejected, action };
  });
}
