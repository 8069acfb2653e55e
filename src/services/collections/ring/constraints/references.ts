import { describe } from '../../../../kit/checks.ts';
import type { ReferenceRule } from '../../model/constraints/constraint.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, type NewRow, type RowId } from '../../model/index-entry.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { BOUNDS } from '../../support/run-bounds.ts';
import { otherCollection, readAhead, untilTakenOver } from './other-collections.ts';

/* A row that refers to another one is its child. This is the child's side; deletion.ts has that of the parent. */

/** The key of the row's parent; null if it has none, or is its own. Throws `invalid-row`. */
export function parentOf(name: string, rule: ReferenceRule, { id, row }: NewRow): RowId | null {
  const parent = row[rule.field] ?? null;
  if (parent === null || (rule.collection === name && parent === id)) return null;
  if (typeof parent === 'string' || typeof parent === 'number') return parent;
  const text = `${rule.field} refers to a row of ${rule.collection}, so it must be a string or a number`;
  throw new CollectionError('invalid-row', `${text}, got ${describe(parent)}`);
}

/** Throws `not-found` if the row's field names no row of the other collection. */
export async function checkParent(
  context: OperationContext,
  tx: StoreTransaction,
  rule: ReferenceRule,
  child: NewRow,
): Promise<void> {
  const parent = parentOf(context.name, rule, child);
  if (parent === null) return;
  const key = rowKey(parent);
  const other = otherCollection(context, rule.collection);
  const { layout } = other;
  const locate = (by: SchemaRecord) => layout.rowsOf(by).locatePresence(tx, key);
  const schema = await readAhead(layout, tx, locate);
  const place = schema.number > 0 ? await locate(schema) : undefined;
  if (!place?.value) {
    await untilTakenOver(context, other, layout.rowsOf(schema));
    throw missingParent(rule, child);
  }
  // A tab that deletes the parent must know of this constraint, so it has to read the current schema.
  const { run, bounds } = place;
  if (bounds.schema < schema.number) run.put(BOUNDS, { ...bounds, schema: schema.number });
}

export function missingParent(
  { field, collection }: ReferenceRule,
  { id, row }: NewRow,
): CollectionError {
  const subject = `the ${field} of the row ${JSON.stringify(id)} is ${JSON.stringify(row[field])}`;
  const rows = { id, other: row[field] as RowId, collection };
  return new CollectionError('not-found', `${subject}, but ${collection} has no such row`, {
    rows,
  });
}
