import { toHex } from '../../core/kernel/bytes.ts';

/** A random id for this page, new at each start: 128 bits, in characters that PeerServer accepts in an id. */
export function newPageId(): string {
  return toHex(crypto.getRandomValues(new Uint8Array(16)));
}

/** Matches all ids that `newPageId` makes. */
export const PAGE_ID_PATTERN = /^[A-Za-z0-9_-]{1,64}$/;

/** The beginning of an id, enough to tell pages apart in a log. */
export function shortId(id: string): string {
  return id.slice(0, 6);
}
