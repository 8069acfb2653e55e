import { utf8Length } from '../../../kit/bytes.ts';
import { kindOf } from '../../../kit/checks.ts';
import { DEPTH_MAX, isValue } from '../../../kit/codec.ts';
import { CollectionError } from './errors.ts';
import { withFolded } from './folded.ts';
import type { IndexDeclaration, RowShape } from './schema-record.ts';
import { encodeKey, type KeyPart } from './sort-key.ts';
import type { StoredRow } from './values/stored-row.ts';
import { sizeOf } from './values/value-size.ts';

export type { StoredRow };

/** The field of a stored row that holds its version, unless that is 0. */
export const VERSION = '~version';

export function versionOf(row: StoredRow): number {
  const version = row[VERSION];
  return typeof version === 'number' ? version : 0;
}

/** Whether a page that expects this shape has to rewrite the row. */
export function isBehind(row: StoredRow, { version, fields }: RowShape): boolean {
  if (versionOf(row) !== version) return versionOf(row) < version;
  return !fields.every(field => Object.hasOwn(row, field));
}

/** An index has an entry of every row, a backlog only of those that are behind. */
export function hasEntry({ wants }: IndexDeclaration, row: StoredRow): boolean {
  return !wants || isBehind(row, wants);
}

/** The primary key of a row. */
export type RowId = string | number;

/** A row that is to be written, and its primary key. */
export interface NewRow {
  readonly id: RowId;
  readonly row: StoredRow;
}

/**
 * Index entries have the whole row up to this size, so that a page of an index is one read of one run. Of
 * larger ones, which would be written many times over, they have the key.
 */
const EMBEDDED_BYTES_MAX = 2_048;

/** Sort keys of a ring have at most 1 KiB, together with what their partition takes. */
const KEY_BYTES_MAX = 768;

/** `stamp` makes each version of an entry another one, so that observers hear of it. */
export type IndexEntry = (
  | { readonly id: RowId; readonly row: StoredRow }
  | { readonly id: RowId; readonly stamp: number }
) & {
  /**
   * In the index of a reference that cascades: when the row was written, in ms since the epoch, or 0 if it was last written
   * by an upgrade. An offline deletion tells by it whether the row is new to its author. An index that is built has no times.
   */
  // Stored: missing before 0.10.0.
  readonly atMs?: number;
};

/** Whether index entries contain this row. An entry adds a level, so a row of the full depth does not fit. */
export function isEmbedded(row: StoredRow): boolean {
  return sizeOf(row) <= EMBEDDED_BYTES_MAX && isValue(row, DEPTH_MAX - 1);
}

/** An entry that is to be written draws its stamp from `source`. */
export function entryOf(
  id: RowId,
  row: StoredRow,
  source: { random(): number } = Math,
): IndexEntry {
  if (isEmbedded(row)) return { id, row };
  return { id, stamp: Math.floor(source.random() * 2 ** 32) };
}

export function rowKey(id: RowId): string {
  return checkLength(encodeKey([id]), 'the key of the row');
}

/**
 * The place of a row in an index. Rows with equal fields follow each other by their keys; in a unique index
 * only where a field is null, which equals no other.
 */
export function indexKey(
  { fields, isUnique }: IndexDeclaration,
  row: StoredRow,
  id: RowId,
): string {
  const parts = fields.map(field => partOf(row, field));
  const isAlone = isUnique && !parts.includes(null);
  return checkLength(encodeKey(isAlone ? parts : [...parts, id]), fields.join(', '));
}

/** A field that is missing counts as null. */
export function partOf(row: StoredRow, field: string): KeyPart {
  const value = row[field] ?? null;
  if (typeof value === 'object' && value !== null) {
    const text = `${field} is indexed, so it must be null, a boolean, a number or a string, got ${kindOf(value)}`;
    if (!Array.isArray(value)) throw new CollectionError('invalid-row', text);
    const hint =
      'a list cannot be indexed: drop the index, and filter by a member with { has: value }';
    throw new CollectionError('invalid-row', `${text}; ${hint}`, { hint });
  }
  return value;
}

function checkLength(key: string, what: string): string {
  const length = utf8Length(key);
  if (length <= KEY_BYTES_MAX) return key;
  const text = `${what} is too long for an index: ${length} bytes, and the limit is ${KEY_BYTES_MAX}`;
  throw new CollectionError('invalid-row', text, {
    limit: { name: 'index-bytes', max: KEY_BYTES_MAX },
  });
}

/** The error for a row whose unique value another row has. */
export function duplicateValue(
  index: IndexDeclaration,
  row: StoredRow,
  rows: { readonly id: RowId; readonly other: RowId },
): CollectionError {
  const folded = withFolded([index], row);
  const fields = index.fields.map(field => `${field} ${JSON.stringify(folded[field])}`).join(', ');
  const text = `${fields} must be unique, but the row ${JSON.stringify(rows.other)} already has it`;
  return new CollectionError('duplicate', text, { rows });
}
