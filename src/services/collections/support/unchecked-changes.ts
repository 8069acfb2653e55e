import type { Transaction } from '../../../index.ts';
import { beforeCommit, forLaterWrite } from '../../../kit/before-commit.ts';
import { invalid } from '../model/errors.ts';
import { checkChanges, hasDeclaredChecks } from './declared-checks.ts';
import type { RowChange } from './row-changes.ts';
import type { StoreTransaction } from './store.ts';

const byTransaction = new WeakMap<StoreTransaction, RowChange[]>();

/** Has this page's checks run for a change, before the commit at the latest. */
export function checkLater(given: StoreTransaction, change: RowChange): void {
  const { context, ...rows } = change;
  if (!hasDeclaredChecks(context)) return;

  const tx = forLaterWrite(given as Transaction);
  if (!tx) return given.abort(invalid('checks need a transaction of a ring'));

  if (!byTransaction.has(tx)) {
    byTransaction.set(tx, []);
    beforeCommit(tx, () => checkNow(tx));
  }
  // A copy, as the caller may write to what it has given or is given.
  byTransaction.get(tx)?.push({ context, ...structuredClone(rows) });
}

/** Runs the checks of the changes so far. For a part of a transaction that must pass them by itself, such as an action. */
export function checkNow(tx: StoreTransaction): Promise<void> {
  return checkChanges(tx, byTransaction.get(tx)?.splice(0) ?? []);
}
