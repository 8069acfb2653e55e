import type { Value } from '../../../index.ts';
import { compareKeys } from '../model/sort-key.ts';

/**
 * A value that can be compared. A bigint is SQLite's INTEGER and a number its REAL.
 * Booleans count as 0 and 1, and stay booleans in results.
 */
export type Scalar = null | boolean | bigint | number | string;

/** What an expression evaluates to. Arrays, objects and bytes only pass through. */
export type Datum = Scalar | Value;

/** A set of the types below, one bit each. Empty for an expression that is always null. */
export type Types = number;
export const NUMBER = 1;
export const BOOLEAN = 2;
export const TEXT = 4;
export const OPAQUE = 8;
export const NUMERIC = NUMBER | BOOLEAN;

/** A problem that a value causes while a query runs. The expression that meets it adds the position. */
export class ValueError extends Error {}

export function typeOf(value: Datum): Types {
  if (value === null) return 0;
  if (typeof value === 'object') return OPAQUE;
  return typeof value === 'string' ? TEXT : typeof value === 'boolean' ? BOOLEAN : NUMBER;
}

export function describeTypes(types: Types): string {
  const names = ['a number', 'a boolean', 'a text', 'an array, an object or bytes'];
  return names.filter((_, bit) => types & (1 << bit)).join(' or ');
}

/** SQLite's order: null, then numbers, then texts by code point. Type checks keep opaque values away. */
export function compare(a: Datum, b: Datum): number {
  if (a === null || b === null) return Number(b === null) - Number(a === null);
  if (typeof a === 'string') return typeof b === 'string' ? compareKeys(a, b) : 1;
  if (typeof b === 'string') return -1;
  // oxlint-disable-next-line typescript/restrict-comparison-operands -- Only numbers are left.
  return a < b ? -1 : a > b ? 1 : 0;
}

/** A key for a `Map` that is the same for values that compare as equal. */
export function keyOf(value: Datum): unknown {
  if (typeof value === 'boolean') return Number(value);
  return typeof value === 'bigint' && compare(value, Number(value)) === 0 ? Number(value) : value;
}

/** `keyOf` for a list of values. Only keys of lists of the same length may be compared. */
export function keyOfAll(values: readonly Datum[]): unknown {
  if (values.length === 1) return keyOf(values[0] ?? null);
  const keys = values.map(keyOf);
  return JSON.stringify(keys.map(key => (typeof key === 'bigint' ? [String(key)] : key)));
}

export function toNumeric(value: Datum): bigint | number {
  if (typeof value === 'bigint' || typeof value === 'number') return value;
  if (typeof value === 'boolean') return BigInt(value);
  throw new ValueError(`expected a number, but a row has ${describeTypes(typeOf(value))}`);
}

/** Refuses fractions, whose spelling differs between SQLite and JavaScript. */
export function toText(value: Datum): string {
  if (typeof value === 'string') return value;
  const number = toNumeric(value);
  if (typeof number === 'bigint') return String(number);
  throw new ValueError(`expected a text or an integer, got the real number ${number}`);
}

/** Null where the condition is unknown. */
export function toTruth(value: Datum): boolean | null {
  return value === null || typeof value === 'boolean' ? value : Number(toNumeric(value)) !== 0;
}

/** The value as it appears in a result row. */
export function toResult(value: Datum): Value {
  if (typeof value !== 'bigint') return value === 0 ? 0 : value; // Without −0, as in stored rows.
  if (compare(value, Number(value)) === 0) return Number(value);
  throw new ValueError(`the integer ${value} is too large for a JavaScript number`);
}

export function isInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

export function finite(value: number): number {
  if (Number.isFinite(value)) return value;
  throw new ValueError('the result is too large for a number');
}

/** SQLite changes the case of A to Z only, in names as well as in `lower`. */
export function lowerAscii(text: string): string {
  return text.replaceAll(/[A-Z]+/g, letters => letters.toLowerCase());
}

/** SQLite's `LIKE` and `length` stop at the character U+0000. */
export function beforeNul(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}
