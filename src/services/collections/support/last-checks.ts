import type { Transaction } from '../../../index.ts';
import { beforeCommit, forLaterWrite } from '../../../kit/before-commit.ts';
import { invalid } from '../model/errors.ts';
import type { StoreTransaction } from './store.ts';

/** The checks that the writes of a transaction have deferred. `run` throws as the writes would have. */
export interface LastChecks {
  run(tx: StoreTransaction): Promise<void>;
}

/** Null while `checkedAtEnd` runs work that has deferred nothing yet. */
const byTransaction = new WeakMap<StoreTransaction, LastChecks | null>();

/**
 * Runs `work`, and then the checks that it has deferred. For a part of a transaction that has to keep the constraints
 * by itself, such as one of several actions. The caller must not commit after an error.
 */
export async function checkedAtEnd<T>(tx: StoreTransaction, work: () => Promise<T>): Promise<T> {
  byTransaction.set(tx, null);
  try {
    const result = await work();
    await byTransaction.get(tx)?.run(tx);
    return result;
  } finally {
    byTransaction.delete(tx);
  }
}

export function lastChecksOf(tx: StoreTransaction): LastChecks | null {
  return byTransaction.get(tx) ?? null;
}

/** Has the checks run at the end of `checkedAtEnd`, or else before the commit. */
export function setLastChecks(tx: StoreTransaction, checks: LastChecks): void {
  if (!byTransaction.has(tx)) {
    const own = forLaterWrite(tx as Transaction);
    if (!own) throw invalid('deferred needs a transaction of a ring');
    beforeCommit(own, () => checks.run(own));
  }
  byTransaction.set(tx, checks);
}
