import type { Value } from '../../../index.ts';
import { CREATION } from './values/creation.ts';
import type { StoredRow } from './values/stored-row.ts';

/** A field without case and accents, for use in an index, a condition or an order: `'folded(name)'`. */
export type Folded<Field extends string> = `folded(${Field})`;

/** A field of a row as an index, a condition or an order can use it. */
export type IndexField<Row> = (keyof Row & string) | Folded<keyof Row & string>;

const PREFIX = 'folded(';

/** Letters that Unicode does not decompose. Stored keys depend on this table: it must not change. */
const LETTERS: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ð: 'd',
  þ: 'th',
  ı: 'i',
  ς: 'σ',
};

export function isFolded(field: string): boolean {
  return field.startsWith(PREFIX) && field.endsWith(')') && field !== CREATION;
}

/** The field of the row that an index field is read from. */
export function sourceOf(field: string): string {
  return isFolded(field) ? field.slice(PREFIX.length, -1) : field;
}

/** A text in lower case and without accents; other values as they are. */
export function fold<T>(value: T): T {
  if (typeof value !== 'string') return value;
  return value
    .normalize('NFKD')
    .toLowerCase()
    .replaceAll(/[\u0300-\u036f]/g, '')
    .replaceAll(/[ßæœøłđðþıς]/g, letter => LETTERS[letter] ?? letter) as T;
}

/**
 * The row with exactly the folded fields that these indexes need. They are stored in the row, so that tabs of releases
 * that cannot fold still find and remove its entries.
 */
export function withFolded(
  indexes: readonly { readonly fields: readonly string[] }[],
  row: StoredRow,
): StoredRow {
  const needed = indexes.flatMap(({ fields }) => fields.filter(isFolded));
  if (needed.length === 0 && !Object.keys(row).some(isFolded)) return row;
  return Object.fromEntries<Value>([
    ...Object.entries(row).filter(([field]) => !isFolded(field)),
    ...needed.map(field => [field, fold(row[sourceOf(field)] ?? null)] as const),
  ]);
}
