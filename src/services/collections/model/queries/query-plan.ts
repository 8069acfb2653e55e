import { kindOf } from '../../../../kit/checks.ts';
import { CollectionError, invalid } from '../errors.ts';
import { fold, isFolded, sourceOf } from '../folded.ts';
import type { IndexDeclaration } from '../schema-record.ts';
import {
  behindAll,
  encodeBeginning,
  encodeKey,
  KEY_END,
  KEY_START,
  typeSpan,
  type KeyPart,
} from '../sort-key.ts';

/** A range condition. It matches values of one type only. If all its bounds are undefined, it is no condition. */
export interface ValueRange {
  /** The lower bound, inclusive. */
  readonly from?: KeyPart | undefined;
  /** The upper bound, exclusive. */
  readonly to?: KeyPart | undefined;
  /** Matches strings that start with this. Cannot be combined with `from` or `to`. */
  readonly prefix?: string | undefined;
}

/** What a query asks for, by names of fields. */
export interface QuerySpec {
  readonly equal: ReadonlyMap<string, KeyPart>;
  readonly ranges: ReadonlyMap<string, ValueRange>;
  readonly order: readonly string[];
}

/** How an index is read for a query: `index` is null for the rows themselves, by their keys. */
export interface Plan {
  readonly index: IndexDeclaration | null;
  readonly from: string;
  readonly to: string;
}

/** Reads the object that `where` is given. */
export function readConditions(conditions: unknown): Pick<QuerySpec, 'equal' | 'ranges'> {
  if (typeof conditions !== 'object' || conditions === null) {
    throw invalid(
      `conditions must be an object such as { owner: 'ann' }, got ${kindOf(conditions)}`,
    );
  }
  const equal = new Map<string, KeyPart>();
  const ranges = new Map<string, ValueRange>();
  for (const [field, condition] of Object.entries(conditions) as [string, unknown][]) {
    if (condition === undefined) {
      throw invalid(
        `the condition for ${field} is undefined: omit it, or use null to match a missing field`,
      );
    }
    if (typeof condition === 'object' && condition !== null) {
      const range = checkRange(field, condition);
      if (Object.keys(range).length === 0) continue; // A filter whose inputs are all left empty.
      const folded = Object.entries(range).map(([name, bound]) => [name, fold(bound)]);
      ranges.set(field, isFolded(field) ? (Object.fromEntries(folded) as ValueRange) : range);
    } else {
      encodeKey([condition as KeyPart]); // Throws for what no row can have.
      equal.set(field, (isFolded(field) ? fold(condition) : condition) as KeyPart);
    }
  }
  return { equal, ranges };
}

/** Returns the bounds that are not undefined. */
function checkRange(field: string, given: object): ValueRange {
  const names = Object.keys(given);
  if (names.length === 0 || names.some(name => !['from', 'to', 'prefix'].includes(name))) {
    throw invalid(
      `the condition for ${field} must be a value, or an object with from, to or prefix`,
    );
  }
  const bounds = Object.entries(given).filter(([, bound]) => bound !== undefined);
  const range: ValueRange = Object.fromEntries(bounds);
  const { from, to, prefix } = range;
  if (prefix !== undefined && (typeof prefix !== 'string' || bounds.length > 1)) {
    throw invalid(
      `the prefix for ${field} must be a string, and cannot be combined with from or to`,
    );
  }
  if (from !== undefined && to !== undefined && typeof from !== typeof to) {
    throw invalid(
      `from and to for ${field} must have the same type, got ${kindOf(from)} and ${kindOf(to)}`,
    );
  }
  for (const bound of [from, to]) if (bound !== undefined) encodeKey([bound]);
  return range;
}

/** Keys of a single field that a range has, as an interval. */
export function intervalOf({ from, to, prefix }: ValueRange): readonly [from: string, to: string] {
  if (prefix !== undefined) {
    const beginning = encodeBeginning(prefix);
    return [beginning, behindAll(beginning)];
  }
  const [first, end] = typeSpan(from ?? to ?? null);
  return [from === undefined ? first : encodeKey([from]), to === undefined ? end : encodeKey([to])];
}

/** The first of the indexes that has the rows of a query side by side and in its order. */
export function planQuery(
  spec: QuerySpec,
  indexes: readonly IndexDeclaration[],
  key: string,
): Plan | null {
  if (serves([key], spec, key)) return { index: null, ...span([key], spec) };
  for (const index of indexes) {
    const fields = index.isUnique ? index.fields : [...index.fields, key];
    if (serves(fields, spec, key)) return { index, ...span(fields, spec) };
  }
  return null;
}

function serves(fields: readonly string[], spec: QuerySpec, key: string): boolean {
  const { equal, ranges } = spec;
  const fixed = fields.slice(0, equal.size);
  if (fixed.length < equal.size || !fixed.every(field => equal.has(field))) return false;
  const rest = fields.slice(equal.size);
  const ranged = [...ranges.keys()];
  if (ranged.length > 1 || (ranged.length === 1 && ranged[0] !== rest[0])) return false;
  // Rows with equal fields are in the order of their keys.
  return orderOf(spec).every((field, at) => field === [...rest, key][at]);
}

/** Fields that are all equal have no order. */
export function orderOf({ equal, order }: QuerySpec): readonly string[] {
  return order.filter(field => !equal.has(field));
}

function span(fields: readonly string[], { equal, ranges }: QuerySpec): Omit<Plan, 'index'> {
  const beginning = encodeKey(fields.slice(0, equal.size).map(field => equal.get(field) ?? null));
  const [range] = ranges.values();
  if (range) {
    const [from, to] = intervalOf(range);
    return { from: beginning + from, to: beginning + to };
  }
  return { from: beginning || KEY_START, to: beginning ? behindAll(beginning) : KEY_END };
}

/** Says which index to declare. */
export function noIndex(collection: string, spec: QuerySpec): CollectionError {
  const fields = [...new Set([...spec.equal.keys(), ...spec.ranges.keys(), ...orderOf(spec)])];
  const [first = '', ...others] = fields.map(sourceOf);
  const name = first + others.map(each => each.charAt(0).toUpperCase() + each.slice(1)).join('');
  const list = fields.map(field => `'${field}'`).join(', ');
  const isEnough =
    spec.ranges.size < 2 && planQuery(spec, [{ fields, isUnique: false }], '') !== null;
  const advice = isEnough
    ? `declare indexes: { ${name}: [${list}] }, or pass { scan: true } to read all rows`
    : 'an index supports one range, on the first field of the order; pass { scan: true } to read all rows';
  return new CollectionError('no-index', `no index of ${collection} serves this query: ${advice}`);
}
