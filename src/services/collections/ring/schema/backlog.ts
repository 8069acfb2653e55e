import { codeOf } from '../../../../kit/errors.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { withFolded } from '../../model/folded.ts';
import { indexKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { IndexDeclaration, IndexRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { writeRow, type RowChange } from '../writes/row-writer.ts';
import { behind, decodeKey, KEY_END, KEY_START } from '../../model/sort-key.ts';
import type { OnRun } from '../runs/sorted-map.ts';
import type { StoreCallOptions, StoreTransaction } from '../../support/store.ts';
import { referencesOf } from '../../model/constraints/constraint.ts';
import { checkParent } from '../constraints/references.ts';
import { recordRewrite } from '../merges/rewrites.ts';
import { recordBreach, recordDuplicate } from '../merges/row-conflicts.ts';
import { upgradedRows } from '../writes/entry-writer.ts';

/*
 * Index entries are made from rows as they are stored. A row that an older page writes without a default, or in an older
 * version, is therefore in the wrong place. A backlog lists such rows, and a query rewrites them before it reads.
 *
 * A backlog is stored as an index without fields. Releases that know nothing of backlogs keep it as any index, and so
 * list every row that they write.
 */

const ROWS_AT_ONCE = 16;

/** Rewrites a row in its current form, if that is another one. */
export async function migrateRow(
  context: OperationContext,
  tx: StoreTransaction,
  key: string,
): Promise<void> {
  const { layout, validator, onWrite } = context;
  const { value, bounds } = await layout.rows.locate(tx, key);
  if (value === undefined) return;
  const { indexes } = await layout.schema(bounds.schema);
  const row = withFolded(indexes, await validator.current(value as StoredRow));
  if (isSameValue(row, value)) return;
  onWrite(key, true);
  // A write of the same transaction may have changed the row meanwhile.
  const change: RowChange = found => {
    if (!found || !isSameValue(found, value)) return found;
    upgradedRows.add(found);
    return row;
  };
  const after = await writeRow(layout, tx, decodeKey(key)[0] as RowId, change);
  if (after && isSameValue(after, row)) {
    await recordRewrite(context, tx, key, { before: value as StoredRow, after });
  }
}

/** Whether an index has a listed row in another place than its current form belongs. Queries must not trust it then. */
export async function isMisplaced(
  { validator, key }: OperationContext,
  index: IndexDeclaration,
  stored: StoredRow,
): Promise<boolean> {
  const placeOf = (row: StoredRow) => indexKey(index, withFolded([index], row), row[key] as RowId);
  return placeOf(stored) !== placeOf(await validator.current(stored));
}

type Refusal = { readonly error: unknown; readonly row: StoredRow };

/** Rewrites the rows of a backlog. Returns those that an index or `upgrade` refuses; they stay listed. */
export async function drainBacklog(
  context: OperationContext,
  backlog: IndexRecord,
  options: StoreCallOptions,
  onRun?: OnRun,
): Promise<Refusal[]> {
  const { layout } = context;
  const map = layout.entries(backlog);
  const refusals: Refusal[] = [];
  const settle = async (tx: StoreTransaction, key: string): Promise<Refusal[]> => {
    const { run, value } = await map.locate(tx, key);
    if (value === undefined) return []; // Another tab was faster.
    try {
      await migrateRow(context, tx, key);
    } catch (error) {
      if (codeOf(error) !== 'duplicate' && codeOf(error) !== 'invalid-row') throw error;
      await recordDuplicate(layout, tx, error);
      return [{ error, row: (await layout.rows.locate(tx, key)).value as StoredRow }];
    }
    await recordOrphan(context, tx, key);
    run.delete(key);
    return [];
  };
  for (let from = KEY_START; ;) {
    const { entries } = await map.page({ from, to: KEY_END, limit: ROWS_AT_ONCE }, options, onRun);
    const settling = entries.map(([key]) =>
      asUpkeep(layout.store).transaction(tx => settle(tx, key), options),
    );
    const errors = (await Promise.all(settling)).flat();
    refusals.push(...errors);
    const hasSpans = (await layout.schema(1)).indexes.some(({ span }) => span);
    if (hasSpans && errors.length < entries.length) context.auditSoon(); // An upgraded interval may overlap.
    const last = entries[ROWS_AT_ONCE - 1];
    if (!last) return refusals;
    from = behind(last[0]);
  }
}

/** A default or an upgrade may have given the row a parent that does not exist. */
async function recordOrphan(
  context: OperationContext,
  tx: StoreTransaction,
  key: string,
): Promise<void> {
  const { layout } = context;
  const row = (await layout.rows.locate(tx, key)).value as StoredRow | undefined;
  if (!row) return;
  const child = { id: decodeKey(key)[0] as RowId, row };
  for (const rule of referencesOf((await layout.schema(1)).indexes)) {
    await checkParent(context, tx, rule, child).catch((error: unknown) => {
      if (codeOf(error) !== 'not-found' && codeOf(error) !== 'invalid-row') throw error;
      return recordBreach(layout, tx, { ...child, field: rule.field, code: 'not-found' });
    });
  }
}
