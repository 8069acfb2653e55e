import { crc32 } from 'node:zlib';
import { RECORD_BYTES_MAX, VaultRefusal } from '../../src/runtime/vault/frames.ts';

/**
 * A header has the record's length, number and checksum, and then a checksum of its own. Without that, a flipped bit in
 * the length would look like a torn tail.
 */
export const HEADER_BYTES = 20;

/** The record as it is stored. */
export function frameRecord(record: Uint8Array, number: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(record.length, 0);
  header.writeBigUInt64BE(BigInt(number), 4);
  header.writeUInt32BE(crc32(record), 12);
  header.writeUInt32BE(crc32(header.subarray(0, 16)), 16);
  return Buffer.concat([header, record]);
}

/** The records in these bytes, up to an incomplete one or to a header of zeros. Throws `damaged` for any other fault. */
export function parseRecords(bytes: Buffer, first: number): Buffer[] {
  const records: Buffer[] = [];
  for (let rest = bytes; rest.length >= HEADER_BYTES;) {
    const number = first + records.length;
    const length = rest.readUInt32BE(0);
    if (length === 0 && isZero(rest.subarray(0, HEADER_BYTES))) break;
    if (rest.readUInt32BE(16) !== crc32(rest.subarray(0, 16)) || length > RECORD_BYTES_MAX) {
      throw damaged(`the header of record ${number} has a wrong checksum`);
    }
    const found = Number(rest.readBigUInt64BE(4));
    if (found !== number) {
      throw damaged(`records are out of order: expected ${number}, got ${found}`);
    }
    const record = rest.subarray(HEADER_BYTES, HEADER_BYTES + length);
    if (record.length < length) break;
    if (rest.readUInt32BE(12) !== crc32(record)) {
      throw damaged(`record ${number} has a wrong checksum`);
    }
    records.push(record);
    rest = rest.subarray(HEADER_BYTES + length);
  }
  return records;
}

/** Throws `damaged` unless a segment begins with the number that follows the one before it. */
export function checkFollows(first: number, next: number): void {
  if (first > next) throw damaged(`records ${next} to ${first - 1} are missing`);
  if (first < next) throw damaged(`record ${first} is in two segments`);
}

export const isZero = (bytes: Uint8Array): boolean => bytes.every(byte => byte === 0);

export const damaged = (cause: string): VaultRefusal => new VaultRefusal('damaged', cause);
