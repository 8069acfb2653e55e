import {
  closeOwnStep,
  decodeValue,
  dueChanges,
  inherit,
  isSameState,
  noteApplied,
  noteResult,
  rebased,
  tagOfLineage,
  type Due,
  type Trail,
} from '../../../../kit/changes.ts';
import { listConflict } from '../../../../kit/conflicts.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { shuffled } from '../../../../kit/lists.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { changedInterval } from '../../model/constraints/intervals.ts';
import { isSpanIndex } from '../../model/constraints/span-index.ts';
import type { IndexEntry, RowId, StoredRow } from '../../model/index-entry.ts';
import { decodeKey } from '../../model/sort-key.ts';
import { BACKGROUND, type StoreTransaction } from '../../support/store.ts';
import { checkNoOverlap } from '../constraints/no-overlap.ts';
import { isEnforced } from '../constraints/row-checks.ts';
import { withoutTakenValues, type FreedRow } from '../indexes/taken-values.ts';
import type { OperationContext } from '../operation-context.ts';
import { inParts } from '../writes/in-parts.ts';
import { makeRoomFor, prepareRows, writeRow } from '../writes/row-writer.ts';
import { cascadeTargets, markKept, mergeParents, parentsVerdict } from './cascades.ts';
import { mergeRow, toState, type Loss, type MergedRow } from './merge-row.ts';
import { noteUpgrade } from './rewrites.ts';
import { addInheritedSteps, putTrail, trailIn } from './row-trails.ts';
import {
  formerSteps,
  readPending,
  stepsOf,
  type PendingRow,
  type RecordGroup,
} from './row-steps.ts';
import type { RowConflicts } from './row-conflicts.ts';
import { isWithoutCopy } from './without-copy.ts';

/** The rows of one transaction. A trail and a conflict repeat each of them several times. */
const PART = { countMax: 100, bytesMax: 2 ** 17 };

/** Errors with which a row has to wait: for a newer page, for room, or for its correction. */
const LASTING = new Set<unknown>([
  'outdated',
  'invalid-row',
  'invalid-argument',
  'busy',
  'too-large',
]);

/** In this idle round, rows that still wait for parents of their own collection refer to each other in a cycle. */
const CYCLE_ROUND = 2;

/** What a transaction is going to do with a row. */
interface Plan extends Pick<MergedRow, 'row' | 'isCombined'> {
  readonly losses: readonly Loss[];
  readonly pending: PendingRow;
  readonly id: RowId;
  readonly stored: StoredRow | undefined;
  readonly groups: readonly RecordGroup[];
  readonly trail: Trail;
  /** The row's deletion waits for that of its parent. */
  readonly isWaiting: boolean;
}

/**
 * Applies the changes that merges have delivered to a collection. One transaction writes a row, its indexes, its
 * receipts and its conflict, and consumes its records. Several tabs may do this at once.
 */
export class ChangeApplier {
  readonly #context: OperationContext;
  readonly #conflicts: RowConflicts;
  /** The keys of the rows that cannot be changed now. */
  readonly #stuck = new Set<string>();
  /** The rounds in a row that have applied nothing. */
  #idleCount = 0;

  constructor(context: OperationContext, conflicts: RowConflicts) {
    this.#context = context;
    this.#conflicts = conflicts;
  }

  /** Returns false if some rows have to wait. */
  async run(): Promise<boolean> {
    const { store, name, layout } = this.#context;
    const isDue = ({ key, groups }: PendingRow): boolean =>
      !this.#stuck.has(key) &&
      // A continuation needs what it has inherited only to merge a row, or to pass it on.
      (!store.lineage?.isContinuation || groups.some(({ records }) => !records[0]?.isApplied));
    // A row whose unique value is taken waits for the next round, because the change of another row may free it.
    for (let count = Infinity; ;) {
      const left = (await readPending(store, name))
        .filter(isDue)
        .sort((a, b) => (a.key < b.key ? -1 : 1));
      if (left.length === 0) return this.#stuck.size === 0;
      if (count === Infinity) await mergeParents(this.#context);
      // An incomplete unique index would let a duplicate in, and then fail.
      if (!isEnforced(await layout.schema(1))) await this.#context.untilBuilt();
      this.#idleCount = left.length >= count ? this.#idleCount + 1 : 0;
      // The rest waits for parents in a collection that this page has not opened, or cannot change.
      if (this.#idleCount > CYCLE_ROUND) return false;
      const isLast = this.#idleCount > 0;
      count = left.length;
      // Another order in each tab, so that they help each other instead of taking the same rows.
      for (const part of shuffled([...inParts(left, PART)], layout.environment)) {
        await this.#applyPart(part, isLast);
      }
    }
  }

  async #applyPart(rows: readonly PendingRow[], isLast: boolean): Promise<void> {
    const { store, layout } = this.#context;
    const [first] = rows;
    try {
      const sample =
        first && (await store.partition(first.partition).get(first.groups[0]?.sortKeys[0] ?? ''));
      if (sample === undefined) return; // Another tab was faster.
      const added = rows.flatMap(pending => {
        const last = stepsOf(pending.groups).at(-1)?.after;
        return last instanceof Uint8Array
          ? { id: idOf(pending), row: decodeValue(last) as StoredRow }
          : [];
      });
      await makeRoomFor(layout, added, false);
      await asUpkeep(store).transaction(tx => this.#applyIn(tx, rows, isLast), BACKGROUND);
    } catch (error) {
      const isMissing = isWithoutCopy(store, error);
      if (!isMissing && !LASTING.has(codeOf(error))) throw error;
      if (rows.length > 1) {
        await this.#applyPart(rows.slice(0, rows.length >> 1), isLast);
        return this.#applyPart(rows.slice(rows.length >> 1), isLast);
      }
      this.#stuck.add(first?.key ?? '');
      if (!isMissing && codeOf(error) !== 'outdated') layout.environment.reportError(error);
    }
  }

  /** Without `isLast`, it leaves out the rows whose unique values are taken. */
  async #applyIn(
    tx: StoreTransaction,
    rows: readonly PendingRow[],
    isLast: boolean,
  ): Promise<void> {
    const { layout } = this.#context;
    // This tab may have joined another network since it read the schema.
    await layout.schemaIn(tx);
    const all = await Promise.all(rows.map(row => this.#plan(tx, row, true)));
    const plans = all.filter(({ isWaiting }) => !isWaiting);
    const changed = plans.flatMap(({ id, row, stored }) =>
      row && row !== stored ? { id, row } : [],
    );
    await prepareRows(layout, tx, changed);
    // Rows that have swapped their unique values can only change together.
    for (const plan of isLast ? plans : []) {
      if (plan.row !== plan.stored) await this.#write(tx, plan, undefined);
    }
    for (let plan of plans) {
      let free = await this.#freed(tx, plan);
      if (free?.holder !== undefined && !isLast) continue;
      if (plan.isCombined && (free?.holder !== undefined || !(await this.#isValid(tx, plan)))) {
        plan = await this.#plan(tx, plan.pending, false, plan);
        free = await this.#freed(tx, plan);
      }
      await this.#finish(tx, plan, free, isLast);
    }
  }

  /** `earlier`: the plan that this one replaces. The transaction may have removed the row since. */
  async #plan(
    tx: StoreTransaction,
    pending: PendingRow,
    mayCombine: boolean,
    earlier?: Plan,
  ): Promise<Plan> {
    const { name, layout } = this.#context;
    const inbox = tx.partition(pending.partition);
    const [trail, place, ...firsts] = await Promise.all([
      trailIn(tx, name, pending.key),
      earlier ? { value: earlier.stored } : layout.rows.locate(tx, pending.key),
      ...pending.groups.map(({ sortKeys }) => inbox.get(sortKeys[0] ?? '')),
    ]);
    // Another tab may have been faster.
    const groups = pending.groups.filter((_, at) => firsts[at] !== undefined);
    const { tag, isContinuation } = this.#receiver;
    const isInherited = ({ records }: RecordGroup): boolean => records[0]?.isApplied === true;
    const inherited = stepsOf(groups.filter(isInherited));
    inherit(trail, inherited);
    if (isContinuation) addInheritedSteps(trail, tag, inherited);
    for (const step of isContinuation ? [] : inherited) {
      noteResult(trail, tag, step);
      await noteUpgrade(this.#context, trail, step);
    }
    const stored = place.value as StoredRow | undefined;
    const delivered = groups.filter(group => !isInherited(group));
    const due = dueChanges([...formerSteps(delivered, trail), ...stepsOf(delivered)], trail, tag);
    if (isContinuation && due.length > 0) closeOwnStep(trail, tag, toState(stored));
    const plan = { pending, id: idOf(pending), stored, groups, trail };
    return { ...plan, ...(await this.#merge(tx, plan, due, mayCombine)) };
  }

  /** Applies the changes to the row in memory, and notes them in its trail. */
  async #merge(
    tx: StoreTransaction,
    { id, stored, groups, trail }: Pick<Plan, 'id' | 'stored' | 'groups' | 'trail'>,
    changes: readonly Due[],
    mayCombine: boolean,
  ): Promise<Pick<Plan, 'row' | 'isCombined' | 'losses' | 'isWaiting'>> {
    const context = this.#context;
    const receiver = this.#receiver;
    const deliveries = groups.flatMap(({ records }) => records[0]?.hops.at(-1) ?? []);
    let merged: MergedRow = { row: stored };
    let losses: Lost[] = [];
    for (const delivered of changes) {
      const one = rebased(delivered, trail, receiver.tag, toState(merged.row));
      let next = await mergeRow(context, one, merged.row, mayCombine);
      // A deletion that has lost in a continuation arrives as a step without an effect.
      if (merged.row && (!next.row || one.steps.at(-1)?.own === null)) {
        const deletion = { id, row: merged.row, due: one, deliveries };
        const verdict = await parentsVerdict(context, tx, deletion, this.#mayWait(next));
        if (verdict === 'open') return { row: stored, losses: [], isWaiting: true };
        if (verdict === 'kept' && one.after === null) next = { row: merged.row };
        if (next.row) markKept(trail, one, verdict === 'kept' ? next.row : undefined);
      }
      const values = { before: toState(next.before ?? merged.row), after: toState(next.row) };
      noteApplied(trail, one, values, receiver);
      await noteUpgrade(context, trail, values);
      losses = lossesAfter(losses, one, next);
      merged = {
        row: next.row,
        isCombined: next.isCombined === true || merged.isCombined === true,
      };
    }
    return { ...merged, losses, isWaiting: false };
  }

  get #receiver(): { readonly tag: string; readonly isContinuation: boolean } {
    const { id = '', isContinuation = false } = this.#context.store.lineage ?? {};
    return { tag: tagOfLineage(id), isContinuation };
  }

  /** Within one collection, a row that stays in any case does not wait, so that the others of its cycle can follow it. */
  #mayWait({ row }: MergedRow): (collection: string, key: string) => boolean {
    return (collection, key) =>
      collection !== this.#context.name ||
      (!row && (this.#idleCount < CYCLE_ROUND || this.#stuck.has(key)));
  }

  async #finish(
    tx: StoreTransaction,
    plan: Plan,
    free: FreedRow | undefined,
    wasRemoved: boolean,
  ): Promise<void> {
    const { name: collection } = this.#context;
    const { pending, id, groups, trail, row, stored, losses } = plan;
    if (groups.length === 0) return;
    const kept = free?.row ?? row;
    // A trail may keep only the digest of a large row, so a continuation has to deliver the row itself.
    const isPassedOn = this.#receiver.isContinuation && trail.steps.length > 0;
    if (row !== stored || wasRemoved || isPassedOn) {
      await this.#write(tx, plan, kept);
    }
    if (row && free) await this.#conflicts.record(tx, { id, row, fields: free.fields, kept });
    for (const { other, fields, base } of losses) {
      if (!kept && !other) continue; // A later change has deleted the row too.
      const deletedWith = kept ? [] : await cascadeTargets(this.#context);
      const about = { collection, id, fields: [...fields], ...(deletedWith[0] && { deletedWith }) };
      listConflict(tx, { kind: 'row', key: pending.key, ...about }, { kept, other, base });
    }
    putTrail(tx, collection, pending.key, trail);
    for (const sortKey of groups.flatMap(({ sortKeys }) => sortKeys)) {
      tx.partition(pending.partition).delete(sortKey);
    }
  }

  async #write(
    tx: StoreTransaction,
    { pending, id }: Plan,
    row: StoredRow | undefined,
  ): Promise<void> {
    this.#context.onWrite(pending.key, true);
    await writeRow(this.#context.layout, tx, id, () => row);
  }

  async #freed(tx: StoreTransaction, { id, row }: Plan): Promise<FreedRow | undefined> {
    return (
      row &&
      withoutTakenValues(this.#context, { id, row }, async (index, key) => {
        const { value } = await this.#context.layout.entries(index).locate(tx, key);
        return (value as IndexEntry | undefined)?.id;
      })
    );
  }

  /** References are not checked: each is one that a side has had, and the audit lists those whose rows are gone. */
  async #isValid(tx: StoreTransaction, { id, stored, row }: Plan): Promise<boolean> {
    if (!row) return true;
    if ((await this.#context.validator.objection(row)) !== null) return false;
    try {
      for (const index of (await this.#context.layout.schema(1)).indexes.filter(isSpanIndex)) {
        const interval = changedInterval(index.span, stored, row);
        if (interval) await checkNoOverlap(this.#context, tx, { index, id, interval });
      }
      return true;
    } catch (error) {
      if (codeOf(error) === 'overlap' || codeOf(error) === 'invalid-row') return false;
      throw error;
    }
  }
}

/** A loss, and the value that its author had. */
type Lost = Loss & Pick<Due, 'after'>;

/** A change of the last loser has seen that value. It replaces it in the list, or withdraws it if both sides have deleted the row. */
function lossesAfter(losses: Lost[], { before, after }: Due, { row, loss }: MergedRow): Lost[] {
  const last = losses.at(-1);
  if (last && isSameState(last.after, before)) {
    const earlier = losses.slice(0, -1);
    if (loss && covers(loss, last)) return [...earlier, { ...loss, base: last.base, after }];
    if (!row && after === null) return earlier;
  }
  return loss ? [...losses, { ...loss, after }] : losses;
}

/** Whether a loss has all fields of another one. */
function covers({ fields, isWhole }: Loss, other: Loss): boolean {
  return isWhole ?? (!other.isWhole && other.fields.every(field => fields.includes(field)));
}

function idOf({ key }: PendingRow): RowId {
  return decodeKey(key)[0] as RowId;
}
