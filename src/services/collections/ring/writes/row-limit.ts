import { CollectionError, limitOf } from '../../model/errors.ts';
import type { StoreTransaction } from '../../support/store.ts';

/** The number of changes of rows in each transaction. */
const rowCounts = new WeakMap<StoreTransaction, number>();

export function countRow(tx: StoreTransaction): void {
  rowCounts.set(tx, (rowCounts.get(tx) ?? 0) + 1);
}

/** The ring's limits of a transaction, in the words of collections. */
export const TRANSACTION_LIMITS: Readonly<Record<string, (max: number) => string>> = {
  'transaction-bytes': max =>
    `${max / 2 ** 20} MiB of rows, each counted once more for every index`,
  'transaction-keys': max =>
    `${max.toLocaleString('en-US')} rows and index entries in all, which is enough for 1,000 rows with three indexes`,
};

/** The ring names its limits in keys and ranges, which says little to the author of a change of rows. */
export function inRows(tx: StoreTransaction, cause: unknown): unknown {
  const limit = limitOf(cause);
  const amount = limit && TRANSACTION_LIMITS[limit.name]?.(limit.max);
  if (amount === undefined || cause instanceof CollectionError) return cause;
  const text = `this transaction is full after ${rowCounts.get(tx) ?? 0} changed rows. The limit is ${amount}`;
  return new CollectionError('invalid-argument', `${text}: use several transactions`, {
    cause,
    limit,
  });
}
