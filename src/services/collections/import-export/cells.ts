import { messageOf } from '../../../kit/errors.ts';
import type { FieldShape, FieldType } from '../model/schema/schema-fields.ts';
import { readBoolean } from './booleans.ts';
import { formsOfTime, readDate, readTime, type DateFormat } from './dates.ts';
import type { Doubt } from './doubt.ts';
import { readNumber, type Decimal, type Known } from './numbers.ts';
import { parseJson } from './plain-value.ts';

/** How the numbers and dates of one column are written. */
export interface ColumnFormat extends DateFormat {
  readonly decimal: Known<Decimal> | null;
  readonly usualDecimal: Decimal | null;
}

/** One meaning of a cell. */
export interface Reading {
  readonly type: FieldType | 'missing';
  readonly value: unknown;
  readonly doubt?: Doubt | undefined;
}

export const MISSING: Reading = { type: 'missing', value: undefined };
const NULL: Reading = { type: 'null', value: null };

const NO_VALUE = /^(null|\\N|#?n\/a)$/i;

/** Dates and times come before text, which is their fallback; text is the most literal of the others. */
const ORDER = ['date', 'datetime', 'time', 'string', 'number', 'boolean', 'json'] as const;
const UNDECLARED = ['string', 'number', 'boolean', 'datetime', 'time', 'json'] as const;

/**
 * The meanings of a cell in a field of these types. With one declared type the first is the result; the others are
 * for unions and undeclared types, where `usual` is the type that the column had in the previous row.
 */
export function* readingsOf(
  text: string,
  field: Pick<FieldShape, 'types' | 'isOptional'>,
  format: ColumnFormat,
  usual: Reading['type'] | undefined,
): Generator<Reading> {
  const { types, isOptional } = field;
  const literal: Reading = { type: 'string', value: text };
  const isEmpty = text.trim() === '';
  const hasText = types?.includes('string') ?? true;
  if (!isEmpty) {
    const order = types
      ? ORDER.filter(type => types.includes(type))
      : UNDECLARED.toSorted((a, b) => Number(b === usual) - Number(a === usual));
    for (const type of order) yield* readAs(type, text, format);
    // A string may be checked for a date by a pattern or a function, which no description shows.
    if (types && hasText) yield* readAs('datetime', text, format);
  }
  if (isEmpty || NO_VALUE.test(text)) {
    const isNullable = types?.includes('null') ?? true;
    if (isNullable && !isEmpty) yield NULL;
    // Some validators want an optional field absent, others present and undefined.
    if (isOptional && (isEmpty || !hasText)) yield* [MISSING, { type: 'null', value: undefined }];
    if (isNullable && isEmpty) yield NULL;
  }
  // Text of another type goes to the validator too, which converts it or words the refusal.
  if (hasText === isEmpty) yield literal;
  else if (isEmpty) yield MISSING;
}

/** The ways to write a cell as one type; none if it is not of that type. */
export function readAs(type: FieldType, text: string, format: ColumnFormat): readonly Reading[] {
  switch (type) {
    case 'string':
      return [{ type, value: text }];
    case 'number': {
      const number = readNumber(text, format.decimal, format.usualDecimal);
      return number ? [{ type, ...number }] : [];
    }
    case 'boolean': {
      const value = readBoolean(text);
      return value === undefined ? [] : [{ type, value }];
    }
    case 'date':
    case 'datetime':
      return readMoment(type, text, format);
    case 'time': {
      const time = readTime(text);
      return time === null ? [] : formsOfTime(time).map(value => ({ type, value }));
    }
    case 'json':
      return /^\s*[[{]/.test(text) ? readJson(text) : [];
    case 'null':
      return [];
  }
}

function readMoment(type: 'date' | 'datetime', text: string, format: ColumnFormat): Reading[] {
  const date = readDate(text, format);
  if (!date) return [];
  const { day, time, doubt } = date;
  const days = time === null || /^[0:.]+$/.test(time) ? [day] : [];
  const moments = type === 'date' ? [] : formsOfTime(time ?? '00:00').map(one => `${day}T${one}`);
  const values = time === null ? [...days, ...moments] : [...moments, ...days];
  return values.map(value => ({ type, value, doubt }));
}

function readJson(text: string): Reading[] {
  try {
    return [{ type: 'json', value: parseJson(text) }];
  } catch (error) {
    const problem = `is not valid JSON (${messageOf(error)})`;
    return [{ type: 'json', value: text, doubt: { problem } }];
  }
}
