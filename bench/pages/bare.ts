import { deleteDB, openDB } from 'idb';

/**
 * The floor of a join: what any page asks of its browser to get a database that no other tab uses, before it has
 * loaded a protocol or talked to a peer.
 */
declare global {
  interface Window {
    /** Milliseconds until the database was there. */
    storedMs: number | undefined;
  }
}

const beganMs = performance.now();
const name = `bare ${crypto.randomUUID()}`;
await Promise.all([indexedDB.databases(), navigator.locks.query()]);
const storedMs = await navigator.locks.request(name, async () => {
  const database = await openDB(name, 1, { upgrade: made => void made.createObjectStore('rows') });
  database.close();
  return performance.now() - beganMs;
});
await deleteDB(name);
window.storedMs = storedMs;
