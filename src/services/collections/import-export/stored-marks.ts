import { isRecord } from '../../../kit/checks.ts';
import { FileError, quote } from './file-error.ts';

/*
 * An export holds the validator's output, but an import feeds its input. Where that would change a value (a transform
 * would run twice, or CSV cannot tell '' from null), the export marks the field with its type in an extra column or
 * property: `{"price":"number"}`. The import takes marked values as they are.
 */
export const MARKS = '$stored';

/** Marks a row that the validator refuses as a whole, without naming a field. */
export const WHOLE_ROW = '*';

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

/** A row with marks for all its values, for a writer that does not know the validator. */
export function markedAsStored(row: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const marks = Object.entries(row).map(([field, value]) => [field, storedTypeOf(value)]);
  return Object.hasOwn(row, MARKS)
    ? row
    : { ...row, [MARKS]: { ...Object.fromEntries(marks), [WHOLE_ROW]: 'missing' } };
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
