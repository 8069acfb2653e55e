import { openDB } from 'idb';
import { decodeBlock, encodeBlock } from '../../../src/runtime/store/blocks.ts';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { storeNameOf } from '../../../src/runtime/store/store-name.ts';
import type { PeerId, StoreTable } from '../../../src/core/kernel/machine.ts';

export function deleteDatabase(name: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.deleteDatabase(name);
    request.onsuccess = () => resolve();
    request.onerror = () => reject(new Error('not deleted', { cause: request.error }));
  });
}

/** A connection as a script of somebody else might hold it. */
export function openRaw(name: string, version?: number): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(name, version);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(new Error('not opened', { cause: request.error }));
  });
}

/** Writes past the store, as a disk that is ill or a script that is none of ours would. */
export async function writeRaw(name: string, table: string, key: IDBValidKey, value: unknown) {
  const database = await openRaw(name);
  await new Promise((resolve, reject) => {
    const transaction = database.transaction(table, 'readwrite');
    transaction.objectStore(table).put(value, key);
    transaction.oncomplete = resolve;
    transaction.onabort = () => reject(new Error('aborted', { cause: transaction.error }));
  });
  database.close();
}

/** What lies on the disk. */
export async function readRaw(name: string, table: string, key: IDBValidKey): Promise<unknown> {
  const database = await openRaw(name);
  const value = await new Promise<unknown>((resolve, reject) => {
    const request = database.transaction(table).objectStore(table).get(key);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(new Error('not read', { cause: request.error }));
  });
  database.close();
  return value;
}

/** Turns one bit of a record. */
export async function damageRaw(name: string, table: string, key: string | number): Promise<void> {
  const bytes = (await readRaw(name, table, key)) as Uint8Array;
  bytes[bytes.length >> 1]! ^= 4;
  await writeRaw(name, table, key, bytes);
}

/** Damages one record of a closed store. An item is moved to a block first, and damaged there. */
export async function damageRecord(
  of: { readonly network: string; readonly peer: PeerId },
  table: StoreTable,
  key: string,
): Promise<void> {
  const name = storeNameOf(of.network, of.peer);
  if (table !== 'items') return damageRaw(name, table, key);
  const store = new IndexedDbStore(of);
  await store.open();
  await store.makeRoom([]);
  await store.close();
  const database = await openDB(name);
  for (const number of (await database.getAllKeys('blocks')) as number[]) {
    const rows = decodeBlock(number, await database.get('blocks', number))!;
    for (const [at, sealed] of rows) if (at === key) sealed[sealed.length >> 1]! ^= 4;
    await database.put('blocks', encodeBlock(number, rows), number);
  }
  database.close();
}
