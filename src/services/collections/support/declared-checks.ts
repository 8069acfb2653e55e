import type { RowContext } from './backend.ts';
import type { DeclaredCheck } from './check-types.ts';
import { onDemand } from './on-demand.ts';
import type { RowChange } from './row-changes.ts';
import { perStore, type StoreTransaction } from './store.ts';

const byCollection = /* @__PURE__ */ perStore<Map<string, DeclaredCheck>>();

/**
 * The checks that this page has declared for a collection, by their names, with those that it removes. They hold for all its
 * objects of that collection, so none of these is a way round them.
 */
export function checksOf({
  store,
  name,
}: Pick<RowContext, 'store' | 'name'>): Map<string, DeclaredCheck> {
  return byCollection(store, name, () => new Map());
}

export function hasDeclaredChecks(context: RowContext): boolean {
  return [...checksOf(context).values()].some(({ run }) => run !== null);
}

/** Only a page with checks loads the code that runs them. */
export const loadCheckRunner = /* @__PURE__ */ onDemand(() => import('./run-checks.ts'));

/** Runs this page's checks for the changes that a transaction or a draft has made, given in their order. */
export async function checkChanges(
  tx: StoreTransaction,
  changes: readonly RowChange[],
): Promise<void> {
  const [first] = changes;
  if (!first) return;

  const { runChecks } = await loadCheckRunner(first.context.store);
  await runChecks(tx, changes, checksOf);
}
