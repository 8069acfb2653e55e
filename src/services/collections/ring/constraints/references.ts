import { describe } from '../../../../kit/checks.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, type IndexEntry, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { findIndex, Layout, SCHEMA, type SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { entriesIn } from '../queries/index-reader.ts';
import { unusable } from '../../support/query-steps.ts';
import { BOUNDS } from '../runs/run-upkeep.ts';
import { behindAll, encodeKey } from '../../model/sort-key.ts';
import type { SortedMap } from '../runs/sorted-map.ts';
import { hasRowsLeft } from '../schema/foundings.ts';
import { perStore, type StoreTransaction } from '../../support/store.ts';
import type { PlannedChange } from '../writes/row-writer.ts';
import { findConstraint, type Referrer } from '../../model/constraints/constraint.ts';

/*
 * A row that refers to another one is its child. Each side reads the other collection by its stored schema alone,
 * because a page may know only one of them.
 */

/** A `references` constraint together with the field of its index. `collection` has the parents. */
export type ReferenceRule = { readonly field: string; readonly collection: string };

const layoutOf = /* @__PURE__ */ perStore<Layout>();

/** Maps of rows that are known to have got all rows of the maps that they replace. */
const complete = new WeakSet<SortedMap>();

/** Throws `not-found` if the row's field names no row of the other collection. */
export async function checkParent(
  context: OperationContext,
  tx: StoreTransaction,
  rule: ReferenceRule,
  { id, before, after }: Omit<PlannedChange, 'schema'>,
): Promise<void> {
  const parent = after?.[rule.field] ?? null;
  if (parent === null || parent === before?.[rule.field]) return;
  if (rule.collection === context.name && parent === id) return;
  if (typeof parent !== 'string' && typeof parent !== 'number') {
    const text = `${rule.field} refers to a row of ${rule.collection}, so it must be a string or a number`;
    throw new CollectionError('invalid-row', `${text}, got ${describe(parent)}`);
  }
  const key = rowKey(parent);
  const layout = otherLayout(context, rule.collection);
  const locate = (by: SchemaRecord) => layout.rowsOf(by).locatePresence(tx, key);
  const schema = await readAhead(layout, tx, locate);
  const place = schema.number > 0 ? await locate(schema) : undefined;
  if (!place?.value) {
    await checkComplete(layout, schema, rule.collection);
    throw missingParent(rule, id, parent);
  }
  // A tab that deletes the parent must know of this constraint, so it has to read the current schema.
  const { run, bounds } = place;
  if (bounds.schema < schema.number) run.put(BOUNDS, { ...bounds, schema: schema.number });
}

/** Throws `referenced` if a row of the referrer has this key in its field. */
export async function checkNoChildren(
  context: OperationContext,
  tx: StoreTransaction,
  { collection, field }: Referrer,
  id: RowId,
): Promise<void> {
  const layout = otherLayout(context, collection);
  const indexIn = (schema: SchemaRecord) => {
    const index = findIndex(schema, { fields: [field], isUnique: false });
    return findConstraint(index, { type: 'references', collection: context.name }) && index;
  };
  const isOwn = collection === context.name; // A row that refers to itself can be deleted.
  const range = { from: encodeKey([id]), to: behindAll(encodeKey([id])), limit: isOwn ? 2 : 1 };
  const schema = await readAhead(layout, tx, async cached => {
    const guess = indexIn(cached);
    return guess && layout.entries(guess).readIn(tx, range);
  });
  const index = indexIn(schema);
  if (!index) return; // The constraint was dropped with its index.
  if (!index.isReady) throw unusable(collection, index, index);
  await checkComplete(layout, schema, collection);
  const entries = await entriesIn(tx, layout.entries(index), range);
  const child = entries
    .map(([, entry]) => (entry as IndexEntry).id)
    .find(one => !isOwn || one !== id);
  if (child === undefined) return;
  const subject = `the row ${JSON.stringify(id)} of ${context.name} cannot be deleted`;
  const reason = `the ${field} of the row ${JSON.stringify(child)} of ${collection} refers to it`;
  throw new CollectionError('referenced', `${subject}: ${reason}`);
}

function missingParent(
  { field, collection }: ReferenceRule,
  id: RowId,
  parent: StoredRow[string] | undefined,
): CollectionError {
  const subject = `the ${field} of the row ${JSON.stringify(id)} is ${JSON.stringify(parent)}`;
  return new CollectionError('not-found', `${subject}, but ${collection} has no such row`);
}

function otherLayout({ layout: { store } }: OperationContext, name: string): Layout {
  return layoutOf(store, name, () => new Layout(store, name));
}

/** Returns the transaction's schema, and meanwhile reads by the cached one. The caller's read meets the same errors. */
async function readAhead(
  layout: Layout,
  tx: StoreTransaction,
  read: (cached: SchemaRecord) => Promise<unknown>,
): Promise<SchemaRecord> {
  const ahead = Promise.allSettled([layout.schema(1).then(read)]);
  await Promise.all([tx.partition(layout.name).get(SCHEMA), ahead]);
  return layout.schemaIn(tx);
}

/** After a rebuild or a merge, only a page that knows the other collection can move its rows. */
async function checkComplete(layout: Layout, schema: SchemaRecord, name: string): Promise<void> {
  const rows = layout.rowsOf(schema);
  if (complete.has(rows)) return;
  if (await hasRowsLeft(layout)) {
    const text = `${name} is still taking over its rows: await its ready()`;
    throw new CollectionError('index-building', text);
  }
  complete.add(rows);
}
