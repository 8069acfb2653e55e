import { messageOf } from '../../../../kit/errors.ts';
import { pushTo } from '../../../../kit/lists.ts';
import { asService } from '../../../../kit/transactions.ts';
import {
  byStart,
  overlaps,
  overlapsAmong,
  ruleOf,
  storedIntervalOf,
  type Interval,
} from '../../model/constraints/intervals.ts';
import { CollectionError, failedCheckOf } from '../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { checksOf, loadCheckRunner } from '../../support/declared-checks.ts';
import type { StoreCallOptions, StoreTransaction } from '../../support/store.ts';
import type { Declared, OperationContext } from '../operation-context.ts';
import { WHOLE } from '../runs/sorted-map.ts';
import type { IntervalRule } from '../../model/constraints/constraint.ts';

const CALLS_AT_ONCE = 32;

/** A stored row that breaks a constraint. */
export interface Violation<Row> {
  /** The name of the rule in `noOverlap` or `checks`, or the field in `references`. */
  readonly constraint: string;
  /** The code with which a write of this row would be refused. `invalid-row`: its interval does not end after it begins. */
  readonly code: 'overlap' | 'not-found' | 'invalid-row' | 'check-failed';
  /** The row, as `get` returns it. */
  readonly row: Row;
  /** For `overlap`: a row that it overlaps, and that begins no later. */
  readonly other?: Row;
  /** For `check-failed`: what the check has thrown. */
  readonly message?: string;
}

/** Checks a row in a transaction. The scan is no snapshot, so it also suspects rows that were only being moved. */
type Suspicion = (tx: StoreTransaction) => Promise<Omit<Violation<StoredRow>, 'constraint'> | null>;

/** Reads all rows, once for each constraint. */
export async function findViolations(
  context: OperationContext,
  declared: readonly Declared[],
  options: StoreCallOptions,
): Promise<Violation<StoredRow>[]> {
  const violations: Violation<StoredRow>[] = [];
  for (const one of declared) {
    const suspicions =
      one.constraint.type === 'references'
        ? await suspectOrphans(context, { field: one.name, parent: one.parent ?? context }, options)
        : await suspectOverlaps(context, ruleOf(one.index, one.constraint), options);
    const results = await inGroups(suspicions, check =>
      asService(context.layout.store).transaction(check, options),
    );
    for (const found of results) if (found) violations.push({ constraint: one.name, ...found });
  }
  return violations;
}

/** Runs each of this page's checks for each row, as if that had just been inserted. */
export async function findFailedChecks(
  context: OperationContext,
  options: StoreCallOptions,
): Promise<Violation<StoredRow>[]> {
  const { layout, validator } = context;
  const checks = [...checksOf(context)].flatMap(([name, one]) => (one.run ? { name, ...one } : []));
  if (checks.length === 0) return [];

  const { runCheck } = await loadCheckRunner(layout.store);
  const failuresOf = async (tx: StoreTransaction, id: RowId): Promise<Violation<StoredRow>[]> => {
    const after = (await layout.rows.locate(tx, rowKey(id))).value as StoredRow | undefined;
    if (!after) return [];

    const failures: Violation<StoredRow>[] = [];
    for (const check of checks) {
      try {
        await runCheck(tx, check, { id, before: undefined, after });
      } catch (error) {
        if (!failedCheckOf(error)) throw error;
        const row = await validator.read(after);
        failures.push({
          constraint: check.name,
          code: 'check-failed',
          row,
          message: messageOf(error),
        });
      }
    }
    return failures;
  };

  const ids: RowId[] = [];
  for await (const [id] of allRows(context, options)) ids.push(id);
  const found = await inGroups(ids, id =>
    asService(layout.store).transaction(tx => failuresOf(tx, id), options),
  );
  return found.flat();
}

async function suspectOverlaps(
  context: OperationContext,
  rule: IntervalRule,
  options: StoreCallOptions,
): Promise<Suspicion[]> {
  const suspect =
    (id: RowId, otherId?: RowId): Suspicion =>
    async tx => {
      const [row, other] = await Promise.all([rowIn(context, tx, id), rowIn(context, tx, otherId)]);
      const interval = row && storedIntervalOf(rule, row);
      if (!row || !interval) return null;
      if (interval === 'invalid') return { code: 'invalid-row', row };
      const isOverlap = other && overlaps(interval, storedIntervalOf(rule, other));
      return isOverlap ? { code: 'overlap', row, other } : null;
    };
  const suspicions: Suspicion[] = [];
  const intervals: (Interval & { readonly id: RowId })[] = [];
  for await (const [id, row] of allRows(context, options)) {
    const interval = storedIntervalOf(rule, row);
    if (interval === 'invalid') suspicions.push(suspect(id));
    else if (interval) intervals.push({ ...interval, id });
  }
  for (const [row, other] of overlapsAmong(intervals.sort(byStart))) {
    suspicions.push(suspect(row.id, other.id));
  }
  return suspicions;
}

async function suspectOrphans(
  context: OperationContext,
  { field, parent }: { readonly field: string; readonly parent: OperationContext },
  options: StoreCallOptions,
): Promise<Suspicion[]> {
  const children = new Map<unknown, RowId[]>();
  for await (const [id, row] of allRows(context, options)) {
    if ((row[field] ?? null) !== null) pushTo(children, row[field], id);
  }
  await parent.open();
  await parent.awaitMerges(options);
  const orphans = await inGroups([...children], async ([value, ids]) => {
    const key = keyOf(value);
    return key !== null && (await parent.layout.rows.get(key, options)) !== undefined ? [] : ids;
  });
  return orphans.flat().map(id => async tx => {
    const row = await rowIn(context, tx, id);
    if (!row || (row[field] ?? null) === null) return null;
    const key = keyOf(row[field]);
    const isThere = key !== null && (await parent.layout.rows.locate(tx, key)).value !== undefined;
    return isThere ? null : { code: 'not-found', row };
  });
}

/** Null for a value that no row can have as its key. */
export function keyOf(value: unknown): string | null {
  try {
    return typeof value === 'string' || typeof value === 'number' ? rowKey(value) : null;
  } catch (error) {
    if (error instanceof CollectionError) return null;
    throw error;
  }
}

async function* allRows(
  { layout, validator, key }: OperationContext,
  options: StoreCallOptions,
): AsyncGenerator<readonly [RowId, StoredRow]> {
  for await (const entries of layout.rows.pages(WHOLE, options)) {
    for (const [, stored] of entries) {
      const row = await validator.read(stored as StoredRow);
      yield [row[key] as RowId, row];
    }
  }
}

async function rowIn(
  { layout, validator }: OperationContext,
  tx: StoreTransaction,
  id: RowId | undefined,
): Promise<StoredRow | undefined> {
  const stored = id === undefined ? undefined : (await layout.rows.locate(tx, rowKey(id))).value;
  return stored === undefined ? undefined : validator.read(stored as StoredRow);
}

/** Makes the calls, some at a time. */
export async function inGroups<Item, Result>(
  items: readonly Item[],
  call: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += CALLS_AT_ONCE) {
    results.push(...(await Promise.all(items.slice(at, at + CALLS_AT_ONCE).map(call))));
  }
  return results;
}
