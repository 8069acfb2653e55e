import type { PartitionStore } from './store.ts';

/** Runs, delays or refuses a read that is not part of a transaction. Without `name`, it may read any collection. */
export interface ReadGuard {
  guard<T>(name: string | undefined, read: () => Promise<T>): Promise<T>;
}

/** A gateway sets one for its ring, to keep the rows of other groups from its clients' actions. */
export const readGuards = /* @__PURE__ */ new WeakMap<PartitionStore, ReadGuard>();

/** Runs a public read outside transactions. Call it before the read's first `await`, so that the guard sees the caller. */
export function guardRead<T>(
  { store, name }: { readonly store: PartitionStore; readonly name?: string },
  read: () => Promise<T>,
): Promise<T> {
  return readGuards.get(store)?.guard(name, read) ?? read();
}
