import { likeTest } from './like.ts';
import {
  beforeNul,
  BOOLEAN,
  compare,
  finite,
  isInt64,
  lowerAscii,
  NUMBER,
  TEXT,
  toNumeric,
  toText,
  toTruth,
  ValueError,
  type Datum,
  type Types,
} from './values.ts';

/**
 * What operands must be.
 * - `comparable`: scalars, each of a type that the first one can have.
 * - `scalar`: anything but arrays, objects and bytes.
 */
export type Need = 'any' | 'scalar' | 'comparable' | 'number' | 'condition' | 'text';

type Apply = (values: readonly Datum[]) => Datum;

/** An operator or a scalar function with the semantics of SQLite, except that `/` and `%` are exact. */
export interface OperationRule {
  readonly need: Need;
  /** The types of the result. `operands`: any type of an operand. */
  readonly result: Types | 'operands';
  /** Called once for each use in a query, so that the function that it returns may keep a cache. */
  readonly create: () => Apply;
}

function rule(need: Need, result: OperationRule['result'], apply: Apply): OperationRule {
  return { need, result, create: () => apply };
}

/** Makes an operation return null if any operand is null. */
function strict(apply: (a: Datum, b: Datum, c: Datum) => Datum): Apply {
  return values =>
    values.includes(null) ? null : apply(values[0] ?? null, values[1] ?? null, values[2] ?? null);
}

function comparison(holds: (order: number) => boolean): OperationRule {
  const apply = strict((a, b) => holds(compare(a, b)));
  return rule('comparable', BOOLEAN, apply);
}

/** Three-valued logic: `deciding` is false for AND and true for OR, and wins even over null. */
function combine(deciding: boolean, truths: readonly (boolean | null)[]): boolean | null {
  if (truths.includes(deciding)) return deciding;
  return truths.includes(null) ? null : !deciding;
}

/** Null if either value is. */
function test(a: Datum, b: Datum, holds: (order: number) => boolean): boolean | null {
  return a === null || b === null ? null : holds(compare(a, b));
}

function between([value = null, low = null, high = null]: readonly Datum[]): Datum {
  const isAtMost = (order: number): boolean => order <= 0;
  return combine(false, [test(low, value, isAtMost), test(value, high, isAtMost)]);
}

function isIn([value = null, ...list]: readonly Datum[]): Datum {
  const truths = list.map(item => test(value, item, order => order === 0));
  return combine(true, truths);
}

/** Integers give an integer unless it exceeds 64 bits. */
function arithmetic(
  ofIntegers: (a: bigint, b: bigint) => bigint | null,
  ofReals: (a: number, b: number) => number | null,
): OperationRule {
  const apply = (left: Datum, right: Datum): Datum => {
    const a = toNumeric(left);
    const b = toNumeric(right);
    if (typeof a === 'bigint' && typeof b === 'bigint') {
      const integer = ofIntegers(a, b);
      if (integer === null || isInt64(integer)) return integer;
    }
    const real = ofReals(Number(a), Number(b));
    return real === null ? null : finite(real);
  };
  return rule('number', NUMBER, strict(apply));
}

/** As in JavaScript, because a row cannot tell 7 from 7.0. Integers that divide evenly give an integer. */
function divide(left: Datum, right: Datum): Datum {
  const a = toNumeric(left);
  const b = toNumeric(right);
  if (Number(b) === 0) return null;

  const isEven = typeof a === 'bigint' && typeof b === 'bigint' && a % b === 0n;
  return isEven && isInt64(a / b) ? a / b : finite(Number(a) / Number(b));
}

function truncate(number: bigint | number): bigint {
  const integer = typeof number === 'bigint' ? number : BigInt(Math.trunc(number));
  if (isInt64(integer)) return integer;
  return integer < 0n ? -(2n ** 63n) : 2n ** 63n - 1n;
}

function negate(value: Datum): Datum {
  const negated = -toNumeric(value);
  if (typeof negated === 'bigint' && !isInt64(negated)) throw new ValueError('integer overflow');
  return negated;
}

/** More places would show differences between SQLite's decimal conversion and the exact one. */
const ROUND_DIGITS_MAX = 15;

function round(value: Datum, digits: Datum): number {
  const number = Number(toNumeric(value));
  const places = Number(truncate(toNumeric(digits ?? 0n)));
  if (places > ROUND_DIGITS_MAX) throw new ValueError('round takes at most 15 decimal places');
  const size = Math.abs(number);
  if (size > 2 ** 52) return number;
  return Math.sign(number) * (places > 0 ? Number(size.toFixed(places)) : Math.trunc(size + 0.5));
}

function like(isUnicode: boolean): OperationRule {
  const create = (): Apply => {
    let last: { pattern: Datum; escape: Datum; test: (text: string) => boolean } | undefined;
    return strict((text, pattern, escape) => {
      if (last?.pattern !== pattern || last.escape !== escape) {
        const options = { isUnicode, escape: escape === null ? null : toText(escape) };
        if (options.escape !== null && !/^.$/su.test(options.escape)) {
          throw new ValueError('ESCAPE must be a single character');
        }
        last = { pattern, escape, test: likeTest(toText(pattern), options) };
      }
      return last.test(toText(text));
    });
  };
  return { need: 'text', result: BOOLEAN, create };
}

function ofText(result: Types, change: (text: string) => Datum): OperationRule {
  const apply = strict(value => change(toText(value)));
  return rule('text', result, apply);
}

/** The least and the greatest number of arguments of each scalar function. */
export const FUNCTIONS: ReadonlyMap<string, readonly [number, number]> = new Map([
  ['abs', [1, 1]],
  ['coalesce', [2, Infinity]],
  ['length', [1, 1]],
  ['lower', [1, 1]],
  ['round', [1, 2]],
  ['upper', [1, 1]],
]);

// prettier-ignore
export const OPERATIONS: Readonly<Record<string, OperationRule>> = {
  or: rule('condition', BOOLEAN, values => combine(true, values.map(toTruth))),
  and: rule('condition', BOOLEAN, values => combine(false, values.map(toTruth))),
  not: rule('condition', BOOLEAN, strict(a => !toTruth(a))),
  isTrue: rule('condition', BOOLEAN, ([a = null]) => toTruth(a) === true),
  isFalse: rule('condition', BOOLEAN, ([a = null]) => toTruth(a) === false),
  isNull: rule('any', BOOLEAN, ([a]) => a === null),
  is: rule('comparable', BOOLEAN, ([a = null, b = null]) => compare(a, b) === 0),
  '=': comparison(order => order === 0),
  '<>': comparison(order => order !== 0),
  '<': comparison(order => order < 0),
  '<=': comparison(order => order <= 0),
  '>': comparison(order => order > 0),
  '>=': comparison(order => order >= 0),
  between: rule('comparable', BOOLEAN, between),
  in: rule('comparable', BOOLEAN, isIn),
  like: like(false),
  ilike: like(true),
  '+': arithmetic((a, b) => a + b, (a, b) => a + b),
  '-': arithmetic((a, b) => a - b, (a, b) => a - b),
  '*': arithmetic((a, b) => a * b, (a, b) => a * b),
  '/': rule('number', NUMBER, strict(divide)),
  '%': arithmetic((a, b) => (b === 0n ? null : a % b), (a, b) => (b === 0 ? null : a % b)),
  negate: rule('number', NUMBER, strict(negate)),
  plus: rule('number', NUMBER, strict(toNumeric)),
  '||': rule('scalar', TEXT, strict((a, b) => toText(a) + toText(b))),
  abs: rule('number', NUMBER, strict(a => (toNumeric(a) < 0 ? negate(a) : toNumeric(a)))),
  coalesce: rule('any', 'operands', values => values.find(value => value !== null) ?? null),
  length: ofText(NUMBER, text => BigInt(Array.from(beforeNul(text)).length)),
  lower: ofText(TEXT, lowerAscii),
  round: rule('number', NUMBER, strict(round)),
  upper: ofText(TEXT, text => text.replaceAll(/[a-z]+/g, letters => letters.toUpperCase())),
};
