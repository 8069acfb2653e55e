import { codeOf } from '../../../../kit/errors.ts';
import type { PartitionStore } from '../../support/store.ts';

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
