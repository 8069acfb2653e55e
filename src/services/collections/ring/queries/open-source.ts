import { codeOf } from '../../../../kit/errors.ts';
import type { StoredRow } from '../../model/index-entry.ts';
import { findIndex, SCHEMA, type IndexDeclaration, type SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { WHOLE, type MapRange } from '../runs/sorted-map.ts';
import { isMisplaced, migrateRow } from '../schema/backlog.ts';
import type { StoreTransaction } from '../../support/store.ts';
import { entriesIn, mapOf, type Source } from './index-reader.ts';
import { unusable } from './read-steps.ts';

const BACKLOG = { ...WHOLE, limit: Infinity } as const;

/** More rows of a backlog would take too many of the transaction's keys. */
const LISTED_MAX = 32;

/** The backlogs that each transaction has drained. A second drain would change what it has read. */
const drains = new WeakMap<StoreTransaction, Map<IndexDeclaration, Promise<unknown>>>();

/**
 * Prepares a transaction to read a range of an index, or of the rows if `wanted` is null. The transaction then commits
 * only if the index is still complete and maintained. Throws `no-index` or `index-building`.
 */
export async function openSource(
  context: OperationContext,
  tx: StoreTransaction,
  wanted: IndexDeclaration | null,
  range: MapRange,
): Promise<Source> {
  const { layout } = context;
  await context.open();
  const guess = sourceIn(context, await layout.schema(1), wanted);
  if (guess) await drainOnce(context, tx, guess);
  // A transaction reads nothing twice, so reading ahead by the cached schema saves a round trip. If that schema is
  // right, the real reads meet the same errors.
  const backlog = guess && backlogOf(context, guess);
  const ahead = Promise.allSettled([
    guess && mapOf(guess).readIn(tx, range),
    backlog && layout.entries(backlog).readIn(tx, BACKLOG),
  ]);
  await context.guard(tx, Promise.all([tx.partition(layout.name).get(SCHEMA), ahead]));
  const schema = await layout.schemaIn(tx);
  await context.untilComplete(layout.rowsOf(schema));
  if (wanted === null) return { layout, schema, index: null };
  const source = sourceIn(context, schema, wanted);
  if (!source) throw unusable(context.name, wanted, findIndex(schema, wanted));
  await drainOnce(context, tx, source);
  return { ...source, isMisleading: await readBacklog(context, tx, source) };
}

/** Null if the index cannot be read. */
function sourceIn(
  { layout }: OperationContext,
  schema: SchemaRecord,
  wanted: IndexDeclaration | null,
): Source | null {
  const index = wanted && findIndex(schema, wanted);
  return index === null || index?.isReady ? { layout, schema, index } : null;
}

function backlogOf(context: OperationContext, { schema, index }: Source) {
  const declared = index && context.backlogOf(index);
  return declared && findIndex(schema, declared);
}

async function drainOnce(
  context: OperationContext,
  tx: StoreTransaction,
  { index }: Source,
): Promise<void> {
  const backlog = index && context.backlogOf(index);
  // A later attempt has the turn on what it reads, so a drain would have to wait for it.
  if (!backlog || tx.attempt?.conflictCount) return;
  const own = drains.get(tx) ?? new Map<IndexDeclaration, Promise<unknown>>();
  const drain = own.get(backlog) ?? context.catchUp(index, {});
  drains.set(tx, own.set(backlog, drain));
  await drain;
}

/**
 * Makes a row that an older page writes cause a conflict. Rows that were listed after the drain are rewritten here.
 * Returns whether one stays in the wrong place of the index.
 */
async function readBacklog(
  context: OperationContext,
  tx: StoreTransaction,
  source: Source,
): Promise<boolean> {
  const backlog = backlogOf(context, source);
  const { index } = source;
  if (!index) return false;
  // Later versions have dropped the backlog, so any row may be in the wrong place.
  if (!backlog) return context.backlogOf(index) !== null;
  if (!backlog.isReady) throw unusable(context.name, index, backlog);
  const listed = await entriesIn(tx, context.layout.entries(backlog), BACKLOG);
  if (listed.length > LISTED_MAX) await context.catchUp(index, {}); // The transaction then runs again.
  let isMisleading = false;
  for (const [key] of listed) {
    await migrateRow(context, tx, key).catch(async (error: unknown) => {
      if (codeOf(error) !== 'duplicate') throw error; // As in any query; the drain has reported it.
      const { value } = await context.layout.rows.locate(tx, key);
      isMisleading ||= await isMisplaced(context, index, value as StoredRow);
    });
  }
  return isMisleading;
}
