import { assert } from '../../core/kernel/machine.ts';
import { seal, unseal } from './sealed-record.ts';

/** The object store of the blocks, whose keys count up. */
export const BLOCKS = 'blocks';

/** The key of an item with its sealed record, or its sealed head. */
export type BlockRow = readonly [key: string, sealed: Uint8Array];

export type BlockRequest =
  | {
      readonly type: 'put';
      readonly table: typeof BLOCKS;
      readonly key: number;
      readonly value: Uint8Array;
    }
  | { readonly type: 'delete'; readonly table: typeof BLOCKS; readonly key: number };

const LENGTH_BYTES = 4;

/**
 * Encodes a block: the length of its directory (four bytes, little-endian); the directory, a sealed list in which each
 * key is followed by the length of its row; then the rows. Each row has its own checksum, so damage outside the
 * directory costs only the items that it hits, and their keys are known.
 */
export function encodeBlock(number: number, rows: readonly BlockRow[]): Uint8Array {
  const list = rows.flatMap(([key, { length }]) => [key, length]);
  const directory = seal(BLOCKS, String(number), list);
  assert(directory !== null, 'the directory of a block can be sealed');
  let at = LENGTH_BYTES + directory.length;
  const bytes = new Uint8Array(rows.reduce((sum, [, { length }]) => sum + length, at));
  new DataView(bytes.buffer).setUint32(0, directory.length, true);
  bytes.set(directory, LENGTH_BYTES);
  for (const [, sealed] of rows) {
    bytes.set(sealed, at);
    at += sealed.length;
  }
  return bytes;
}

/** The rows of a block, still sealed and perhaps truncated; null if its directory is damaged. Never throws. */
export function decodeBlock(number: number, stored: unknown): BlockRow[] | null {
  if (!(stored instanceof Uint8Array) || stored.length < LENGTH_BYTES) return null;
  let at = LENGTH_BYTES + new DataView(stored.buffer, stored.byteOffset).getUint32(0, true);
  if (at > stored.length) return null;
  const list: unknown = unseal(BLOCKS, String(number), stored.subarray(LENGTH_BYTES, at))?.value;
  if (!Array.isArray(list)) return null;
  const rows: BlockRow[] = [];
  for (let i = 0; i < list.length; i += 2) {
    const key = list[i] as unknown;
    const length = list[i + 1] as unknown;
    if (typeof key !== 'string' || typeof length !== 'number') return null;
    rows.push([key, stored.subarray(at, (at += length))]);
  }
  return rows;
}

/**
 * Knows which block has which item. A block is never changed: it is replaced in the transaction that stores a newer
 * version of one of its items, or deletes one.
 *
 * Invariant: a key is in at most one block. So the loss of a block cannot uncover an older version.
 */
export class Blocks {
  readonly #blockBytes: number;
  readonly #numbers = new Map<string, number>();
  readonly #sizes = new Map<number, number>();
  #next = 1;
  #bytes = 0;
  #last: number | null = null;

  constructor(blockBytes: number) {
    this.#blockBytes = blockBytes;
  }

  /** The size of all blocks. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The last block, if it has room: it is rewritten with the next items, so that small blocks do not pile up. */
  get unfilled(): number | null {
    const last = this.#last;
    return last !== null && (this.#sizes.get(last) ?? Infinity) < this.#blockBytes ? last : null;
  }

  numberOf(key: string): number | undefined {
    return this.#numbers.get(key);
  }

  /** Notes a block that is on disk. */
  add(number: number, rows: readonly BlockRow[]): void {
    let bytes = 0;
    for (const row of rows) {
      this.#numbers.set(row[0], number);
      bytes += bytesOf(row);
    }
    this.#sizes.set(number, bytes);
    this.#bytes += bytes;
    this.#next = Math.max(this.#next, number + 1);
    if (rows.length > 0) this.#last = number;
  }

  /** The requests that add blocks with new items, whose keys are not remembered: see `Layout.isFilling`. */
  append(items: ReadonlyMap<string, Uint8Array>): BlockRequest[] {
    const requests = this.rewrite(new Map(), items);
    this.#numbers.clear();
    return requests;
  }

  /** The requests that replace the `old` blocks by sorted ones, with these changes; undefined deletes an item. */
  rewrite(
    old: ReadonlyMap<number, readonly BlockRow[]>,
    changes: ReadonlyMap<string, Uint8Array | undefined>,
  ): BlockRequest[] {
    const requests: BlockRequest[] = [];
    const rows: BlockRow[] = [];
    for (const [number, kept] of old) {
      requests.push({ type: 'delete', table: BLOCKS, key: number });
      this.#bytes -= this.#sizes.get(number) ?? 0;
      this.#sizes.delete(number);
      for (const row of kept) if (!changes.has(row[0])) rows.push(row);
    }
    for (const [key, sealed] of changes) {
      if (sealed) rows.push([key, sealed]);
      else this.#numbers.delete(key);
    }
    rows.sort(([a], [b]) => (a < b ? -1 : 1));
    let from = 0;
    let bytes = 0;
    for (const [i, row] of rows.entries()) {
      bytes += bytesOf(row);
      if (bytes < this.#blockBytes && i < rows.length - 1) continue;
      const key = this.#next;
      const block = rows.slice(from, i + 1);
      this.add(key, block);
      requests.push({ type: 'put', table: BLOCKS, key, value: encodeBlock(key, block) });
      from = i + 1;
      bytes = 0;
    }
    return requests;
  }
}

function bytesOf([key, sealed]: BlockRow): number {
  return key.length + sealed.length;
}
