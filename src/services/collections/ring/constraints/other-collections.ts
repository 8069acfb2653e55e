import { CollectionError } from '../../model/errors.ts';
import { ANY_ROW } from '../../model/schema/any-row.ts';
import { RowValidator } from '../../model/schema/row-validator.ts';
import { perStore, type StoreTransaction } from '../../support/store.ts';
import { Layout, SCHEMA, type SchemaRecord } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import type { SortedMap } from '../runs/sorted-map.ts';
import { hasRowsLeft } from '../schema/foundings.ts';
import { enforceNewChecks } from './stored-checks.ts';
import { latestOpened } from '../../support/opened-collections.ts';

/* A reference joins two collections, of which a page may know only one. */

const undeclaredOf = /* @__PURE__ */ perStore<OperationContext>();

/** For each map of rows, the merges after which it is known to have all its rows. */
const complete = new WeakMap<SortedMap, string>();

/** The page's collection of this name, or else one that goes by its stored schema alone. */
export function otherCollection(context: OperationContext, name: string): OperationContext {
  if (name === context.name) return context;
  const opened = latestOpened(context.store, name);
  if (opened) return context.ringOf(opened).context;
  return undeclaredOf(context.store, name, () => undeclared(context, name));
}

/** Only a page that has the collection's validator can build its indexes and move its rows. */
function undeclared(known: OperationContext, name: string): OperationContext {
  const layout = new Layout(known.layout.store, name);
  const unready = (what: string): CollectionError =>
    new CollectionError('index-building', `${name} is still ${what}: await its ready()`);
  const awaitMerges = async (): Promise<void> => {
    if (await hasRowsLeft(layout)) throw unready('taking over its rows');
  };
  const context: OperationContext = {
    name,
    layout,
    store: known.store,
    environment: known.environment,
    rowSchema: ANY_ROW,
    constraints: [],
    files: [],
    onMerge: undefined,
    onConflict: undefined,
    isRemote: false,
    use: async work => work(known.ringOf(context)), // For the undo of a cascade.
    onChange: () => {},
    ringOf: known.ringOf,
    get key() {
      return layout.key;
    },
    get validator() {
      return new RowValidator(ANY_ROW, layout.key);
    },
    indexes: [],
    open: async () => void (await layout.schema(1)),
    awaitMerges,
    guard: async (_, reading) => void (await reading),
    untilComplete: rows => untilTakenOver(context, context, rows),
    untilBuilt: async () => {
      const { indexes } = await layout.readSchema();
      await enforceNewChecks(layout);
      if (indexes.some(({ isReady }) => !isReady)) throw unready('building an index');
    },
    backlogOf: () => null,
    catchUp: async () => true,
    onWrite: () => {},
    history: () => known.history(),
    auditSoon: () => {},
  };
  return context;
}

/** Returns the transaction's schema, and meanwhile reads by the cached one. The caller's read meets the same errors. */
export async function readAhead(
  layout: Layout,
  tx: StoreTransaction,
  read: (cached: SchemaRecord) => Promise<unknown>,
): Promise<SchemaRecord> {
  const ahead = Promise.allSettled([layout.schema(1).then(read)]);
  await Promise.all([tx.partition(layout.name).get(SCHEMA), ahead]);
  return layout.schemaIn(tx);
}

/**
 * Resolves when the other collection has the rows of all rebuilds, and of the merges that the first one has waited for.
 * If that changes what a transaction has read, the transaction runs again.
 */
export async function untilTakenOver(
  context: OperationContext,
  other: OperationContext,
  rows: SortedMap,
): Promise<void> {
  const history = JSON.stringify(context.history());
  if (complete.get(rows) === history) return;
  await other.open();
  await other.awaitMerges();
  complete.set(rows, history);
}
