import { BEGUN_HERE } from '../../../../kit/changes.ts';
import { codeOf, TabringError } from '../../../../kit/errors.ts';
import { asService } from '../../../../kit/transactions.ts';
import { isRing, type PartitionStore, type StoreTransaction } from '../../support/store.ts';

/*
 * A continuation without a copy of a collection's schema makes a stand-in: an empty collection with maps of its own. A merge
 * delivers its rows as insertions, and drops its schema and maps like those of any continuation.
 */

/** A network that continues another one may have no copy of some keys. */
export function isWithoutCopy(store: PartitionStore, error: unknown): boolean {
  return codeOf(error) === 'no-majority' && store.lineage?.isContinuation === true;
}

/** The result of the work, or `fallback` if it needs such a key. */
export function unlessWithoutCopy<T>(
  store: PartitionStore,
  work: Promise<T>,
  fallback: T,
): Promise<T> {
  return work.catch((error: unknown) => {
    if (isWithoutCopy(store, error)) return fallback;
    throw error;
  });
}

/** Lets the partition of a schema without a copy read as empty. Rethrows the error of the read if it has another cause. */
export async function allowStandIn(
  store: PartitionStore,
  partition: string,
  error: unknown,
): Promise<void> {
  const isBlocked = isRing(store) && (store.missing?.reason ?? 'no-copy') !== 'no-copy';
  if (!isWithoutCopy(store, error) || isBlocked) throw error;
  await asService(store).transaction(async tx => tx.partition(partition).put(BEGUN_HERE, true));
}

/** Whether a schema that is made in this partition is that of a stand-in. */
export async function allowsStandIn(
  store: PartitionStore,
  tx: StoreTransaction,
  partition: string,
): Promise<boolean> {
  if (!store.lineage?.isContinuation) return false;
  return (await tx.partition(partition).get(BEGUN_HERE)) !== undefined;
}

/** Makes a new partition of a stand-in readable. The mark is a deletion, so that no range shows it. */
export function markBegun(tx: StoreTransaction, partition: string): void {
  tx.partition(partition).delete(BEGUN_HERE);
}

/** For a call that needs rows which a stand-in lacks. */
export function withoutCopy(what: string): TabringError {
  const text = `the network continues without the tabs that have a copy of ${what}`;
  return new TabringError('no-majority', text);
}
