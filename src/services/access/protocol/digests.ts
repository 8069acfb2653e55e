import type { Value } from '../../../index.ts';
import { hashOf, type StoredRow } from '../../collections/remote/client-side.ts';

/*
 * A client that has rows already divides them into buckets by their keys, and sends a digest of each bucket. The gateway
 * does the same with the rows that the user may read, and sends the buckets that differ. So any gateway can resume any
 * copy, and nothing that it sends depends on other rows.
 */

export const DIGEST_BYTES = 6;
const RANGE = 2 ** 48;

const hashes = /* @__PURE__ */ new WeakMap<StoredRow, number>();

/** A hash of rows in any order. */
export function hashOfRows(rows: readonly StoredRow[]): number {
  let sum = 0;
  for (const row of rows) {
    const hash = hashes.get(row) ?? hashOf(row);
    hashes.set(row, hash);
    sum = (sum + hash) % RANGE;
  }
  return sum;
}

/** The keys of each bucket. A bucket is a range of hashes, so rows in this order fill buckets of any size one by one. */
export function bucketsOf(keys: Iterable<string>, count: number): string[][] {
  const buckets = Array.from({ length: count }, (): string[] => []);
  for (const key of keys) buckets[Math.floor((hashOf(key) / RANGE) * count)]?.push(key);
  return buckets;
}

export function digestsOf(
  buckets: readonly (readonly string[])[],
  rows: ReadonlyMap<string, Value>,
): Uint8Array<ArrayBuffer> {
  const digests = new Uint8Array(buckets.length * DIGEST_BYTES);
  for (const [at, keys] of buckets.entries()) {
    const hash = hashOfRows(keys.map(key => rows.get(key) as StoredRow));
    for (let i = 0; i < DIGEST_BYTES; i++) digests[at * DIGEST_BYTES + i] = (hash / 256 ** i) % 256;
  }
  return digests;
}
