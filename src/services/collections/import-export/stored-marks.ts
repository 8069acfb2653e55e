import type { Value } from '../../../index.ts';
import { isRecord } from '../../../kit/checks.ts';
import { hashOf } from '../model/values/hash-value.ts';
import { FileError, quote } from './file-error.ts';

/*
 * An export holds the validator's output, but an import feeds its input. Where that would change a value (a transform
 * would run twice, or CSV cannot tell '' from null), the export marks the field with its type in an extra column or
 * property: `{"price":"number"}`. The import takes marked values as they are. So a marked row also has a checksum of each
 * value, which shows the cells that somebody has changed since.
 */
export const MARKS = '$stored';

/** Marks a row that the validator refuses as a whole, without naming a field. */
export const WHOLE_ROW = '*';

/** Begins the name of the mark that lists the checksums. It calls that name a missing field, which 0.9.0 accepts. */
const SUMS = '$sums ';

const SUM_LENGTH = 6;

const TYPES = ['string', 'number', 'boolean', 'json', 'null', 'missing'] as const;
export type StoredType = (typeof TYPES)[number];
export type Marks = ReadonlyMap<string, StoredType>;

export const NO_MARKS: Marks = new Map();

export function storedTypeOf(value: unknown): StoredType {
  if (value === undefined) return 'missing';
  if (value === null) return 'null';
  const type = typeof value;
  return type === 'string' || type === 'number' || type === 'boolean' ? type : 'json';
}

/** The checksum of a cell. */
export function sumOf(column: string, value: unknown): string {
  const sum = hashOf([column, value as Value]) % 36 ** SUM_LENGTH;
  return sum.toString(36).padStart(SUM_LENGTH, '0');
}

/** The marks of a row as a file has them: with its checksums, if it has any mark. */
export function withSums(marks: Marks, row: Readonly<Record<string, unknown>>): Marks {
  if (marks.size === 0) return marks;
  const sums = Object.entries(row).map(([field, value]) => sumOf(field, value));
  return new Map([...marks, [SUMS + sums.join(''), 'missing']]);
}

export function isSums(name: string): boolean {
  return name.startsWith(SUMS);
}

/** The checksums among the marks of a row. Stored: missing in the files of 0.9.0 and earlier. */
export function sumsIn(marks: Marks): ReadonlySet<string> | undefined {
  const text = [...marks.keys()].find(isSums)?.slice(SUMS.length);
  return text === undefined ? undefined : new Set(text.match(new RegExp(`.{${SUM_LENGTH}}`, 'g')));
}

/** A row with marks for all its values, for a writer that does not know the validator. */
export function markedAsStored(row: Readonly<Record<string, unknown>>): Record<string, unknown> {
  if (Object.hasOwn(row, MARKS)) return row;

  const marks = new Map(Object.entries(row).map(([field, value]) => [field, storedTypeOf(value)]));
  marks.set(WHOLE_ROW, 'missing');
  return { ...row, [MARKS]: Object.fromEntries(withSums(marks, row)) };
}

/** Reads the marks of a row from its property, or from the JSON in its cell. */
export function readMarks(given: unknown, line: number): Marks {
  if (given === undefined || given === '') return NO_MARKS;
  const problem = `${MARKS} must map fields to types, as exported`;
  let marks: unknown = given;
  if (typeof given === 'string') {
    try {
      marks = JSON.parse(given);
    } catch (cause) {
      throw new FileError(line, `${problem}, got ${quote(given)}`, { cause });
    }
  }
  if (!isRecord(marks) || !Object.values(marks).every(type => TYPES.includes(type as StoredType))) {
    throw new FileError(line, problem);
  }
  return new Map(Object.entries(marks as Readonly<Record<string, StoredType>>));
}
