import { asService } from '../../../../kit/transactions.ts';
import { writeChecked } from '../constraints/checked-write.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, versionOf, type StoredRow } from '../../model/index-entry.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { makeRoomFor } from './row-writer.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { PartitionStore, StoreCallOptions, StoreTransaction } from '../../support/store.ts';
import { changedFields } from '../../model/schema/update-fields.ts';
import { inTime } from '../../support/waiting.ts';
import type { RowChange } from './row-changes.ts';

/**
 * Makes changes that were recorded, in one transaction. Throws `changed` when a field of theirs is not as it was before them. When
 * all rows are as they are to be, nothing is written: an attempt whose outcome was unknown had succeeded.
 */
export async function applyChanges(
  store: PartitionStore,
  changes: readonly RowChange[],
  options: StoreCallOptions,
): Promise<void> {
  for (const { context, id, after } of changes) {
    const { layout } = context;
    if (after) await inTime(layout.environment, makeRoomFor(layout, [{ id, row: after }]), options);
  }
  await asService(store).transaction(async tx => {
    await Promise.all(
      changes.map(({ context, id }) =>
        context.guard(tx, context.layout.rows.locate(tx, rowKey(id))),
      ),
    );
    if (await isDone(tx, changes)) return;
    for (const change of changes) await applyChange(tx, change);
  }, options);
}

async function isDone(tx: StoreTransaction, changes: readonly RowChange[]): Promise<boolean> {
  const last = new Map(changes.map(change => [nameOf(change), change]));
  const rows = await Promise.all(
    Array.from(last.values(), async ({ context, id, after }) => {
      const { value } = await context.layout.rows.locate(tx, rowKey(id));
      if (value === undefined || !after) return value === after;
      const found = visible(await context.validator.current(value as StoredRow));
      const own = changes.filter(change => nameOf(change) === nameOf({ context, id }));
      const fields = own.flatMap(change =>
        change.before && change.after
          ? fieldsOf(change)
          : Object.keys({ ...found, ...visible(after) }),
      );
      return fields.every(field => isSameValue(found[field], after[field]));
    }),
  );
  return rows.every(isSame => isSame);
}

async function applyChange(tx: StoreTransaction, change: RowChange): Promise<void> {
  const { context, id } = change;
  context.onWrite(rowKey(id));
  await writeChecked(context, tx, id, stored => changedRow(change, stored));
}

/** What a recorded change makes of the row as it is now. Throws `changed`. */
export async function changedRow(
  change: RowChange,
  stored: StoredRow | undefined,
): Promise<StoredRow | undefined> {
  const { context, id, before, after } = change;
  const changed = (why = ''): CollectionError =>
    new CollectionError(
      'changed',
      `the row ${JSON.stringify(id)} of ${context.name} has been changed since this step${why}`,
    );
  const found = stored && (await context.validator.current(stored));
  if (!found || !before || !after) {
    if (isSameValue(found && visible(found), before && visible(before))) return after;
    throw changed();
  }
  const fields = fieldsOf(change);
  const isIntact = fields.every(field => isSameValue(found[field], before[field]));
  if (!isIntact || versionOf(found) !== versionOf(before)) throw changed();
  const row = Object.fromEntries([
    ...Object.entries(found).filter(([field]) => !fields.includes(field)),
    ...Object.entries(after).filter(([field]) => fields.includes(field)),
  ]);
  // Together with the fields that others have changed, the old values may break a rule of the whole row.
  const isMixed = !isSameValue(visible(row), visible(after));
  const objection = isMixed ? await context.validator.objection(row) : null;
  if (objection !== null) throw changed(`: ${objection}`);
  return row;
}

function fieldsOf({ before = {}, after = {} }: RowChange): string[] {
  return changedFields(visible(before), visible(after));
}

function nameOf({ context, id }: Pick<RowChange, 'context' | 'id'>): string {
  return JSON.stringify([context.name, id]);
}
