import type { StoredRow } from '../../model/index-entry.ts';
import { creationsOf, withCreations } from '../../model/values/creation.ts';
import type { RowStep } from '../../support/backend.ts';
import { rowName } from '../../support/row-changes.ts';
import { stepFilters } from '../../support/row-steps.ts';
import type { ActionWork } from './catalog.ts';
import { OutboxError } from './errors.ts';
import {
  idOf,
  type Action,
  type Rejection,
  type Retry,
  type SavedAction,
  type SeenRow,
} from './records.ts';

/*
 * An edit applies only to the row that its author saw.
 *
 * 1. A row that an action creates has the same creation id in every run, so later actions can name it while it is pending.
 * 2. An action fails if it has seen, or refers to, a row that a rejected action would have created.
 *    The same holds for a deletion if a rejected action would have moved a row out of its cascade.
 * 3. It also fails if it writes a row that lacks the creation id that it has seen. A row without any id passes.
 * 4. If an action saw no row, but finds one and changes it, the row gets the action's creation id as a further one.
 */

/** The work of an action under the rules above, for a transaction or a draft. */
export function guarded(
  action: Action,
  work: ActionWork,
  isRejected: (id: string) => boolean,
): ActionWork {
  const { seen = [], creation: own = idOf(action) } = action;
  return tx => {
    const orphaned = orphanError(action, isRejected);
    if (orphaned) tx.abort(orphaned);
    const byName = new Map(seen.map(row => [rowName(row.collection, row.id), row]));
    stepFilters.set(tx, ({ name }, step) => {
      const known = byName.get(rowName(name, step.id));
      const change: RowStep['change'] = async before => {
        // The action fails even if it catches the error.
        if (before && known && isAnotherRow(before, known, own)) tx.abort(dependencyError(known));
        const after = await step.change(before);
        if (!after) return after;
        // A step without `row` is an undo, which brings a row back with its former id.
        if (!before) return step.row ? withCreations(after, [own]) : after;
        return known?.creation === null
          ? withCreations(after, [...creationsOf(before), own])
          : after;
      };
      return { ...step, change };
    });
    return work(tx);
  };
}

/** The error of rule 2; null if the action passes it. */
export function orphanError(
  { seen }: Action,
  isRejected: (id: string) => boolean,
): OutboxError | null {
  const orphan = seen?.find(({ by }) => by !== undefined && isRejected(by));
  return orphan ? dependencyError(orphan, orphan.by) : null;
}

function isAnotherRow(row: StoredRow, { creation }: SeenRow, own: string): boolean {
  return creation !== null && !creationsOf(row).some(id => ['', creation, own].includes(id));
}

function dependencyError({ collection, id }: SeenRow, dependsOn?: string): OutboxError {
  const row = `the row ${JSON.stringify(id)} of ${collection}`;
  const text =
    dependsOn === undefined
      ? `${row} is not the one that this edit was made for: another row has its key now`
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

/** What a retry of this action queues. A dependent that was withdrawn, or may have been committed, stays rejected. */
export function toRetry(id: string, rejections: readonly Rejection[]): SavedAction[] {
  const actions = rejections.flatMap(({ action, failure: { name, code } }) => {
    const isFinal = name === 'OutboxError' && (code === 'cancelled' || code === 'outcome-unknown');
    return isFinal && idOf(action) !== id ? [] : action;
  });
  return withDependents(id, actions);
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
