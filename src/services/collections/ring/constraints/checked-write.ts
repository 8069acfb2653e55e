import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { OperationContext } from '../operation-context.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { Turns } from '../../support/turns.ts';
import {
  writeRow,
  type PlannedChange,
  type RowChange,
  type RowGate,
} from '../writes/row-writer.ts';
import { constraintCount } from '../../model/constraints/constraint.ts';
import { ruleOf } from '../../model/constraints/intervals.ts';
import { checkNoOverlap } from './no-overlap.ts';
import { checkNoChildren, checkParent } from './references.ts';

/** What the check of one constraint usually takes of a transaction's keys and ranges, when it was read ahead. */
export const KEYS_PER_CHECK = 4;

/** Writes that one transaction makes at the same time are checked one after the other, so that each sees the others. */
const turns = new WeakMap<StoreTransaction, Turns>();

/**
 * Like `writeRow`, for a write of the application: it keeps the constraints of the stored schema. Upgrades, repairs and
 * merges only move rows that exist, and must not be refused.
 */
export function writeChecked(
  context: OperationContext,
  tx: StoreTransaction,
  id: RowId,
  change: RowChange,
): Promise<StoredRow | undefined> {
  const gate: RowGate = (planned, write) => {
    if (!hasChecks(planned)) return write();
    const own = turns.get(tx) ?? new Turns();
    turns.set(tx, own);
    // Otherwise each of many parents would cost a round trip. The check in its turn decides.
    const ahead = own.isBusy
      ? Promise.allSettled([check(context, tx, planned, 'references')])
      : null;
    return own.take(async () => {
      if (ahead) await ahead;
      await check(context, tx, planned);
      return write();
    });
  };
  return writeRow(context.layout, tx, id, change, gate);
}

/** Reads what the checks of many writes will read, for all of them at once. Undefined rows are to be deleted. */
export async function prepareChecks(
  context: OperationContext,
  tx: StoreTransaction,
  rows: readonly { readonly id: RowId; readonly row: StoredRow | undefined }[],
): Promise<void> {
  const { layout } = context;
  const schema = await layout.schema(1);
  if (!schema.referrers && constraintCount(schema.indexes) === 0) return;
  const checks = rows.map(async ({ id, row: after }) => {
    const before = (await layout.rows.locate(tx, rowKey(id))).value as StoredRow | undefined;
    const planned = { schema, id, before, after };
    if (hasChecks(planned)) await check(context, tx, planned);
  });
  await Promise.allSettled(checks); // The checks of the writes themselves decide.
}

function hasChecks({ schema, before, after }: PlannedChange): boolean {
  if (after) return constraintCount(schema.indexes) > 0;
  return before !== undefined && schema.referrers !== undefined;
}

/** Waits for all checks: a caller may catch a refusal and commit, and then no read must be open. */
async function check(
  context: OperationContext,
  tx: StoreTransaction,
  planned: PlannedChange,
  only?: 'references',
): Promise<void> {
  const { schema, id, after } = planned;
  const checks = after
    ? schema.indexes.flatMap(index =>
        (index.constraints ?? [])
          .filter(({ type }) => type === (only ?? type))
          .map(constraint =>
            constraint.type === 'noOverlap'
              ? checkNoOverlap(context, tx, { index, rule: ruleOf(index, constraint) }, planned)
              : checkParent(context, tx, { ...constraint, field: index.fields[0] ?? '' }, planned),
          ),
      )
    : (schema.referrers ?? []).map(referrer => checkNoChildren(context, tx, referrer, id));
  for (const result of await Promise.allSettled(checks)) {
    if (result.status === 'rejected') throw result.reason;
  }
}
