import { hashOf, type StoredRow } from '../../collections/remote/client-side.ts';

const hashes = /* @__PURE__ */ new WeakMap<StoredRow, number>();

/** A hash of rows in any order. */
export function hashOfRows(rows: readonly StoredRow[]): number {
  let sum = 0;
  for (const row of rows) {
    const hash = hashes.get(row) ?? hashOf(row);
    hashes.set(row, hash);
    sum = (sum + hash) % 2 ** 48;
  }
  return sum;
}
