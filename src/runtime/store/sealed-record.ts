import { decode, encode, ENCODED_BYTES_MAX, isValue } from '../../kernel/codec.ts';
import { TabringError } from '../../kernel/errors.ts';
import type { Change } from '../../kernel/machine.ts';
import type { Value } from '../../kernel/value.ts';
import { STORE_TABLES, copyValue } from './changes.ts';
import { crc32c, crc32cOfText } from './crc32c.ts';

const CHECKSUM_BYTES = 4;

/**
 * Encodes a value for the disk: four bytes of CRC-32C, little-endian, over the names of its table and key and the
 * bytes that follow; then the value as the codec writes it. So a record that is damaged, truncated, or found in the
 * place of another is rejected. Null for values that the codec could not decode: invalid ones, or those of more than
 * 2 MiB.
 */
export function seal(table: string, key: string, value: unknown): Uint8Array | null {
  if (!isValue(value)) return null;
  const bytes = encode(value, CHECKSUM_BYTES);
  const body = bytes.subarray(CHECKSUM_BYTES);
  if (body.length > ENCODED_BYTES_MAX) return null;
  new DataView(bytes.buffer).setUint32(0, checksum(table, key, body), true);
  return bytes;
}

/** Decodes the value that was sealed for this place; null for anything else. Never throws. */
export function unseal(
  table: string,
  key: string,
  stored: unknown,
): { readonly value: Value } | null {
  if (!(stored instanceof Uint8Array) || stored.length <= CHECKSUM_BYTES) return null;
  const body = stored.subarray(CHECKSUM_BYTES);
  const view = new DataView(stored.buffer, stored.byteOffset, CHECKSUM_BYTES);
  if (view.getUint32(0, true) !== checksum(table, key, body)) return null;
  const decoded = decode(body);
  // Decoded bytes are views of the record, which would keep the whole record in memory.
  return decoded && { value: copyValue(decoded.value) };
}

/**
 * Seals changes as they are now, because their author may modify the values later. Throws `TabringError`
 * `store-failed` for values that a store could not return unchanged: before anything is written, not in the middle of
 * a transaction.
 */
export function sealChanges(changes: readonly Change[]): Change[] {
  return changes.map(({ table, key, value }) => {
    const isPlace = STORE_TABLES.includes(table) && typeof key === 'string';
    const sealed = isPlace && value !== undefined ? seal(table, key, value) : undefined;
    if (!isPlace || sealed === null) {
      throw new TabringError('store-failed', `the record ${table}/${key} is not a storable value`);
    }
    return { table, key, value: sealed };
  });
}

function checksum(table: string, key: string, body: Uint8Array): number {
  // Names of tables contain no space, so no two places give the same text.
  return crc32c(body, crc32cOfText(`${table} ${key}`));
}
