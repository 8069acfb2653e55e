import * as v from 'valibot';
import { decode, encode, LARGE_BYTES_MAX } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { count, peerId } from '../../core/kernel/schema.ts';
import type { Value } from '../../core/kernel/value.ts';
import { STORE_TABLES } from './changes.ts';
import { crc32c } from './crc32c.ts';
import type { DamagedRecord, StoreContent } from './peer-store.ts';

/** The MIME type of the files. */
export const STORE_FILE_TYPE = 'application/x-tabring';

/** Like PNG's signature: programs do not mistake the file for text, and a conversion of line ends is detected. */
export const MAGIC = Uint8Array.of(
  0x89,
  ...new TextEncoder().encode('tabring'),
  0x0d,
  0x0a,
  0x1a,
  0x0a,
);

/** The byte after the magic; raised when the format changes. */
const FILE_VERSION = 1;

const LENGTH_BYTES = 4;
const CHECKSUM_BYTES = 4;

/** The content of a peer's store at one moment, for another browser or for later. */
export interface StoreFile extends StoreContent {
  readonly network: string;
  /** When it was made: milliseconds since 1970, by the clock of the exporting page. */
  readonly madeAtMs: number;
  /** Damaged records. If the key is null, any record of that table may be missing. */
  readonly damaged: readonly DamagedRecord[];
}

const table = v.picklist(STORE_TABLES);

const header = v.object({
  network: v.string(),
  peer: peerId,
  incarnation: count,
  madeAtMs: v.number(),
  recordCount: count,
  damaged: v.array(v.object({ table, key: v.nullable(v.string()) })),
});

const record = v.object({
  table,
  key: v.string(),
  value: v.custom<Value>(value => value !== undefined),
});

/**
 * Encodes a store file: magic, version byte; then the header and each record, each as its length (four bytes, little
 * endian) followed by the codec's bytes; then the CRC-32C of all that, little endian. Throws `TabringError`
 * `store-failed` for a record above 32 MiB, which no peer writes.
 */
export function writeStoreFile(file: StoreFile): Uint8Array {
  const { network, peer, incarnation, madeAtMs, records, damaged } = file;
  const recordCount = records.length;
  const parts: Uint8Array[] = [MAGIC, Uint8Array.of(FILE_VERSION)];
  const add = (value: Value): void => {
    const body = encode(value);
    if (body.length > LARGE_BYTES_MAX) {
      throw new TabringError('store-failed', 'a record is too large for a file');
    }
    const length = new Uint8Array(LENGTH_BYTES);
    new DataView(length.buffer).setUint32(0, body.length, true);
    parts.push(length, body);
  };
  const damagedValues = damaged.map(({ table, key }) => ({ table, key }));
  add({ network, peer, incarnation, madeAtMs, recordCount, damaged: damagedValues });
  for (const { table, key, value } of records) add({ table, key, value });
  return withChecksum(parts);
}

function withChecksum(parts: readonly Uint8Array[]): Uint8Array {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const bytes = new Uint8Array(length + CHECKSUM_BYTES);
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  const checksum = crc32c(bytes.subarray(0, length));
  new DataView(bytes.buffer).setUint32(length, checksum, true);
  return bytes;
}

/**
 * Decodes a file of `writeStoreFile`. Throws `TabringError` `invalid-argument` for a file that is not tabring's, of a
 * later version, truncated or damaged.
 */
export function readStoreFile(bytes: Uint8Array): StoreFile {
  const isOurs = MAGIC.every((byte, at) => bytes[at] === byte);
  const version = bytes[MAGIC.length] ?? 0;
  if (!isOurs || version === 0) throw invalid('is not an export of a tabring peer');
  if (version > FILE_VERSION) {
    throw invalid(`was written by a later version of tabring (format ${version})`);
  }
  const body = bytes.subarray(0, bytes.length - CHECKSUM_BYTES);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (view.getUint32(body.length, true) !== crc32c(body)) throw invalid('is truncated or damaged');
  const [first, ...others] = parts(body.subarray(MAGIC.length + 1));
  const head = v.safeParse(header, first, { abortEarly: true });
  const records = v.safeParse(v.array(record), others, { abortEarly: true });
  if (!head.success || !records.success || head.output.recordCount !== records.output.length) {
    throw invalid('lacks the contents of a tabring peer export');
  }
  const { network, peer, incarnation, madeAtMs, damaged } = head.output;
  return { network, peer, incarnation, madeAtMs, damaged, records: records.output };
}

/** Splits the file into the header and the records, in the order in which they were written. */
function parts(bytes: Uint8Array): Value[] {
  const values: Value[] = [];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length;) {
    const isWhole = at + LENGTH_BYTES <= bytes.length;
    const from = at + LENGTH_BYTES;
    const to = isWhole ? from + view.getUint32(at, true) : Infinity;
    const decoded = to <= bytes.length ? decode(bytes.slice(from, to), LARGE_BYTES_MAX) : null;
    if (!decoded) throw invalid('has contents that are not valid in a tabring peer export');
    values.push(decoded.value);
    at = to;
  }
  return values;
}

function invalid(what: string): TabringError {
  return new TabringError('invalid-argument', `the file ${what}`);
}
