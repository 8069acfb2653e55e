import { withinDeadline } from './deadline.ts';
import type { StoreRequest } from './journal.ts';
import type { PeerDatabase } from './peer-database.ts';

/**
 * Key of the reserve in the table `self`: a record that only takes up room. A deletion is a transaction that must be
 * written before it frees anything, so a full store deletes the reserve to make room for it.
 */
const RESERVE_KEY = 'reserve';

/** Above 64 KiB Chromium keeps a value outside its database file, and frees the room as soon as it is deleted. */
const RESERVE_BYTES = 256 * 1024;

/** A store with less data has no reserve: deleting all of it would free next to nothing. */
export const RESERVE_FROM_BYTES = 32 * 1024;

/** The most that `getRandomValues` fills at once. */
const RANDOM_BYTES_MAX = 65_536;

/** The request that writes a reserve. Its bytes are random, because browsers compress values. */
export function reserveRequest(): StoreRequest {
  const bytes = new Uint8Array(RESERVE_BYTES);
  for (let at = 0; at < bytes.length; at += RANDOM_BYTES_MAX) {
    crypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES_MAX));
  }
  return { type: 'put', table: 'self', key: RESERVE_KEY, value: bytes };
}

export async function hasReserve(database: PeerDatabase): Promise<boolean> {
  return (await withinDeadline('reading', database.count('self', RESERVE_KEY))) > 0;
}

/** Deletes the reserve in a transaction of its own: browsers allow one that only deletes, even over the quota. */
export function releaseReserve(database: PeerDatabase): Promise<void> {
  return withinDeadline('making room', database.delete('self', RESERVE_KEY));
}
