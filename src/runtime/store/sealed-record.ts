import { decode, encode, LARGE_BYTES_MAX, isValue } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Change, StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { headOf } from '../../core/replication/content/item-head.ts';
import type { UnreadItem } from '../../core/replication/content/unread-item.ts';
import { STORE_TABLES, copyValue } from './changes.ts';
import { crc32c, crc32cOfText, wordAt } from './crc32c.ts';

const CHECKSUM_BYTES = 4;

/** The table name with which heads are sealed, so that a head never passes for an item. */
export const HEADS = 'heads';

/** The maximum size of an item in the journal or a block. */
const ROW_BYTES_MAX = 24 * 1024;

/** A change with its value sealed; `head` if it is a large item. */
export type SealedChange = {
  readonly table: StoreTable;
  readonly key: string;
  readonly value?: Uint8Array | undefined;
  readonly head?: Uint8Array;
};

/**
 * Encodes a value for the disk: four bytes of CRC-32C, little-endian, over the names of its table and key and the
 * bytes that follow; then the value as the codec writes it. So a record that is damaged, truncated, or found in the
 * place of another is rejected. Null for values that the codec could not decode: invalid ones, or those of more than
 * 32 MiB.
 */
export function seal(table: string, key: string, value: unknown): Uint8Array | null {
  if (!isValue(value)) return null;
  const bytes = encode(value, CHECKSUM_BYTES);
  const body = bytes.subarray(CHECKSUM_BYTES);
  if (body.length > LARGE_BYTES_MAX) return null;
  new DataView(bytes.buffer).setUint32(0, checksum(table, key, body), true);
  return bytes;
}

/** Decodes the value that was sealed for this place; null for anything else. Never throws. */
export function unseal(
  table: string,
  key: string,
  stored: unknown,
): { readonly value: Value } | null {
  const body = bodyOf(table, key, stored);
  return body && decodeBody(body);
}

/** Checks an item now, and leaves its decoding for later. Null if it is damaged. */
export function unreadItem(key: string, stored: unknown): UnreadItem | null {
  const body = bodyOf('items', key, stored);
  return body && new CheckedItem(key, body);
}

class CheckedItem implements UnreadItem {
  readonly key: string;
  readonly length: number;
  #body: Uint8Array | null;
  #value: Value | undefined;

  constructor(key: string, body: Uint8Array) {
    this.key = key;
    this.length = body.length;
    this.#body = body;
  }

  decode(): Value | undefined {
    if (this.#body) this.#value = decodeBody(this.#body)?.value;
    this.#body = null; // It is a view of a whole block.
    return this.#value;
  }
}

/** Null unless the checksum is right. */
function bodyOf(table: string, key: string, stored: unknown): Uint8Array | null {
  if (!(stored instanceof Uint8Array) || stored.length <= CHECKSUM_BYTES) return null;
  const body = stored.subarray(CHECKSUM_BYTES);
  return wordAt(stored, 0) >>> 0 === checksum(table, key, body) ? body : null;
}

function decodeBody(body: Uint8Array): { readonly value: Value } | null {
  const decoded = decode(body, LARGE_BYTES_MAX);
  // Decoded bytes are views of the record, which would keep the whole record in memory.
  return decoded && { value: copyValue(decoded.value) };
}

/**
 * Seals changes as they are now, because their author may modify the values later. Throws `TabringError`
 * `store-failed` for values that a store could not return unchanged: before anything is written, not in the middle of
 * a transaction.
 */
export function sealChanges(changes: readonly Change[], largeBytes: number): SealedChange[] {
  return changes.map(({ table, key, value }) => {
    const isPlace = STORE_TABLES.includes(table) && typeof key === 'string';
    const sealed = isPlace && value !== undefined ? seal(table, key, value) : undefined;
    if (!isPlace || sealed === null) {
      throw new TabringError('store-failed', `the record ${table}/${key} is not a storable value`);
    }
    const head = table === 'items' && sealed && sealHead(key, value, sealed, largeBytes);
    return head ? { table, key, value: sealed, head } : { table, key, value: sealed };
  });
}

/** The sealed head of an item that needs a record of its own. It holds null if the record must be read at the start. */
export function sealHead(
  key: string,
  value: unknown,
  sealed: Uint8Array,
  largeBytes: number,
): Uint8Array | null {
  const head = headOf(key, value, largeBytes);
  return head || sealed.length > ROW_BYTES_MAX ? seal(HEADS, key, head) : null;
}

function checksum(table: string, key: string, body: Uint8Array): number {
  // Names of tables contain no space, so no two places give the same text.
  return crc32c(body, crc32cOfText(key, crc32cOfText(' ', crc32cOfText(table))));
}
