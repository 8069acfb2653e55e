import type { Change, StoreTable } from '../../../src/core/kernel/machine.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import type { PeerStore, StoreImage } from '../../../src/runtime/store/peer-store.ts';

/** One place to store, empty at first, and ways for one page after the other to come to it. */
export interface StorePlace {
  /** The store as the next page gets it: not open yet. */
  next(): PeerStore;
  /** Removes whatever is left. */
  dispose(): Promise<void>;
  /**
   * The page of this store is gone at once, with its writes under way. Without it the next page takes
   * the store over while they are, which is the same for whoever opens it.
   */
  crash?(store: PeerStore): Promise<void>;
  /** Makes a record unreadable, or something else than what was written. */
  damage?(table: StoreTable, key: string): Promise<void>;
  /** While this is on there is no room for anything more. */
  setFull?(isFull: boolean): Promise<void>;
}

export function put(table: StoreTable, key: string, value: Value): Change {
  return { table, key, value };
}

export function remove(table: StoreTable, key: string): Change {
  return { table, key, value: undefined };
}

/** The records of an image by table and key. */
export function asMap(image: StoreImage): Record<string, Value> {
  return Object.fromEntries(
    image.records.map(({ table, key, value }) => [`${table}/${key}`, value]),
  );
}

export async function openedWith(
  place: StorePlace,
  ...changes: readonly Change[]
): Promise<PeerStore> {
  const store = place.next();
  await store.open();
  await store.write(changes, 'strict');
  return store;
}
