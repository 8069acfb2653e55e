import { isRecord, kindOf } from '../../kit/checks.ts';
import {
  decode,
  ENCODED_BYTES_MAX,
  encodeEnvelope,
  ENVELOPE_DEPTH_MAX,
  prescan,
} from '../../kit/codec.ts';
import { whyUnstorable } from '../../kit/storable.ts';
import type { StoredRow } from '../collections/remote/view-side.ts';
import { ReadLinkError } from './errors.ts';

/** The most that a view may have before compression. A reader stops unpacking there. */
export const BODY_BYTES_MAX = 16 * 2 ** 20;

/** Each field name, value, row and list is a part. An empty list takes one byte here, and dozens in a reader's memory. */
export const BODY_PART_COUNT_MAX = 2_000_000;

const SHAPE = {
  depthMax: ENVELOPE_DEPTH_MAX,
  partCountMax: BODY_PART_COUNT_MAX,
  fieldBytesMax: ENCODED_BYTES_MAX,
};
const FILE_KEY = /^[\da-f]{64}$/;

/** What a view shows. */
export type Body = {
  /** The rows of each collection, by its name. */
  readonly tables: Readonly<Record<string, readonly StoredRow[]>>;
  /** By the id of an attachment: the bytes of a tiny file, or the keys of its pieces in the vault. */
  readonly files: Readonly<Record<string, Uint8Array | readonly string[]>>;
};

/** The rows of what the function of `publish` has returned. Throws `invalid-argument`. */
export function checkTables(tables: unknown): Body['tables'] {
  if (!isRecord(tables)) {
    const text = `the function of publish must return an object with arrays of rows, got ${kindOf(tables)}`;
    throw new ReadLinkError('invalid-argument', text);
  }

  const checked = Object.entries(tables).map(([name, rows]) => {
    if (Array.isArray(rows)) return [name, Array.from(rows, (row, at) => checkRow(name, at, row))];
    const kind = rows instanceof Promise ? 'a promise: await it' : kindOf(rows);
    const text = `the published ${name} must be an array of rows, got ${kind}`;
    throw new ReadLinkError('invalid-argument', text);
  });
  return Object.fromEntries(checked) as Body['tables'];
}

/** As in a collection, a field that is undefined is the same as a missing one. */
function checkRow(name: string, at: number, given: unknown): StoredRow {
  const place = `the published row ${name}[${at}]`;
  if (!isPlain(given)) {
    throw new ReadLinkError('invalid-argument', `${place} must be an object, got ${kindOf(given)}`);
  }

  const row = Object.values(given).includes(undefined)
    ? Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
    : given;
  const why = whyUnstorable(row);
  if (!why) return row as StoredRow;

  // Only the reader's collection knows which field is the key.
  const { id } = row;
  const hasId = typeof id === 'string' || typeof id === 'number';
  const named = hasId ? `${place} with the id ${JSON.stringify(id)}` : place;
  throw new ReadLinkError('invalid-argument', `in ${named}, ${why.text}`);
}

export function encodeBody(body: Body): Uint8Array {
  return encodeEnvelope(body);
}

/** Whether readers accept what `encodeBody` has made. It decodes nothing. */
export function isWithinLimits(bytes: Uint8Array): boolean {
  // Each part takes a byte.
  if (bytes.length <= Math.min(BODY_PART_COUNT_MAX, ENCODED_BYTES_MAX)) return true;

  // The first byte is the codec's version.
  return bytes.length <= BODY_BYTES_MAX && prescan(bytes.subarray(1), SHAPE) !== 'malformed';
}

/** Null for anything but a body within the limits. Never throws. */
export function parseBody(bytes: Uint8Array): Body | null {
  const body: unknown = decode(bytes, BODY_BYTES_MAX, SHAPE)?.value;
  if (!isPlain(body)) return null;

  const { tables, files } = body;
  const hasTables = isPlain(tables) && Object.values(tables).every(isRows);
  const hasFiles = isPlain(files) && Object.values(files).every(isFileSource);
  return hasTables && hasFiles ? ({ tables, files } as Body) : null;
}

function isPlain(value: unknown): value is Record<string, unknown> {
  return isRecord(value) && !ArrayBuffer.isView(value);
}

function isRows(value: unknown): boolean {
  return Array.isArray(value) && value.every(isPlain);
}

function isFileSource(value: unknown): boolean {
  if (!Array.isArray(value)) return value instanceof Uint8Array;
  return value.every(key => typeof key === 'string' && FILE_KEY.test(key));
}
