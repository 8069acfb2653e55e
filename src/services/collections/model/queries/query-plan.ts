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
import type { Branch, Merge, Span } from './merged-spans.ts';

/** The combinations of the values of a query's lists. Each takes a read. */
const BRANCH_COUNT_MAX = 1_000;

/** A range condition. It matches values of one type only. If all its bounds are undefined, it is no condition. */
export interface ValueRange {
  /** The lower bound, inclusive. */
  readonly from?: KeyPart | undefined;
  /** The upper bound, exclusive. */
  readonly to?: KeyPart | undefined;
  /** Matches strings that start with this. Cannot be combined with `from` or `to`. */
  readonly prefix?: string | undefined;
}

/** A condition that matches any of several values. It needs the same index as a single value. */
export interface OneOf<Value = KeyPart> {
  /** At most 1,000 values; with several lists in one query, at most 1,000 combinations. An empty list matches no row. */
  readonly in: readonly Value[];
}

/** Either bounds or a list. */
export type Range = ValueRange & Partial<OneOf>;

/** What a query asks for, by names of fields. */
export interface QuerySpec {
  readonly equal: ReadonlyMap<string, KeyPart>;
  readonly ranges: ReadonlyMap<string, Range>;
  readonly order: readonly string[];
}

/** How an index is read for a query: `index` is null for the rows themselves, by their keys. */
export interface Plan extends Span {
  readonly index: IndexDeclaration | null;
  /** For a query with `in`. Its own span then has all keys. */
  readonly merge?: Merge;
}

/** Reads the object that `where` is given. */
export function readConditions(conditions: unknown): Pick<QuerySpec, 'equal' | 'ranges'> {
  if (typeof conditions !== 'object' || conditions === null) {
    throw invalid(
      `conditions must be an object such as { owner: 'ann' }, got ${kindOf(conditions)}`,
    );
  }
  const equal = new Map<string, KeyPart>();
  const ranges = new Map<string, Range>();
  for (const [field, condition] of Object.entries(conditions) as [string, unknown][]) {
    if (condition === undefined) {
      throw invalid(
        `the condition for ${field} is undefined: omit it, or use null to match a missing field`,
      );
    }
    if (typeof condition === 'object' && condition !== null && 'in' in condition) {
      ranges.set(field, checkList(field, condition));
    } else if (typeof condition === 'object' && condition !== null) {
      const range = checkRange(field, condition);
      if (Object.keys(range).length === 0) continue; // A filter whose inputs are all left empty.
      const folded = Object.entries(range).map(([name, bound]) => [name, fold(bound)]);
      ranges.set(field, isFolded(field) ? (Object.fromEntries(folded) as ValueRange) : range);
    } else {
      encodeKey([condition as KeyPart]); // Throws for what no row can have.
      equal.set(field, (isFolded(field) ? fold(condition) : condition) as KeyPart);
    }
  }
  checkBranches(ranges);
  return { equal, ranges };
}

/** Returns each value once, in one order. */
function checkList(field: string, given: { readonly in: unknown }): OneOf {
  if (!Array.isArray(given.in) || Object.keys(given).length > 1) {
    throw invalid(
      `in for ${field} must be an array, and cannot be combined with from, to or prefix`,
    );
  }
  const values = Array.from(given.in as KeyPart[], one => (isFolded(field) ? fold(one) : one));
  const byKey = new Map(values.map(value => [encodeKey([value]), value]));
  return { in: [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value) };
}

function checkBranches(ranges: QuerySpec['ranges']): void {
  const count = [...ranges.values()].reduce((all, one) => all * (one.in?.length ?? 1), 1);
  if (count <= BRANCH_COUNT_MAX) return;
  throw invalid(
    `the in conditions of a query may have at most 1,000 values or combinations, got ${count}`,
    { name: 'query-combinations', max: BRANCH_COUNT_MAX },
  );
}

/** Returns the bounds that are not undefined. */
function checkRange(field: string, given: object): ValueRange {
  const names = Object.keys(given);
  if (names.length === 0 || names.some(name => !['from', 'to', 'prefix'].includes(name))) {
    throw invalid(
      `the condition for ${field} must be a value, or an object with in, from, to or prefix`,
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
  // A listed field needs the same index as an equal one.
  const [single] = branchesOf(spec, () => [null]) as [QuerySpec];
  for (const index of [null, ...indexes]) {
    const fields = index?.isUnique ? index.fields : [...(index?.fields ?? []), key];
    if (!serves(fields, single, key)) continue;
    if (single === spec) return { index, ...span(fields, spec) };
    checkBranches(spec.ranges); // A gateway may have added a list.
    const branches = branchesOf(spec, values => values).map((one): Branch => ({
      ...span(fields, one),
      fixed: one.equal,
    }));
    const all = [...new Set([...orderOf(spec), ...fields.slice(single.equal.size), key])];
    const order = all.slice(0, all.indexOf(key) + 1);
    return { index, from: KEY_START, to: KEY_END, merge: { branches, fields, order } };
  }
  return null;
}

/** A query without lists for each combination of the values that `choose` returns. */
function branchesOf(spec: QuerySpec, choose: (values: OneOf['in']) => OneOf['in']): QuerySpec[] {
  const ranges = new Map([...spec.ranges].filter(([, range]) => !range.in));
  const lists = [...spec.ranges].flatMap(([field, range]) =>
    range.in ? [{ field, values: choose(range.in) }] : [],
  );
  if (lists.some(({ values }) => values.length === 0)) return [];
  let branches = [spec];
  for (const { field, values } of lists) {
    branches = branches.flatMap(({ equal, order }) =>
      values.map(value => ({ equal: new Map(equal).set(field, value), ranges, order })),
    );
  }
  return branches;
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

function span(fields: readonly string[], { equal, ranges }: QuerySpec): Span {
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
  const [{ equal, ranges }] = branchesOf(spec, () => [null]) as [QuerySpec];
  const fields = [...new Set([...equal.keys(), ...ranges.keys(), ...orderOf(spec)])];
  const [first = '', ...others] = fields.map(sourceOf);
  const name = first + others.map(each => each.charAt(0).toUpperCase() + each.slice(1)).join('');
  const list = fields.map(field => `'${field}'`).join(', ');
  const isEnough = ranges.size < 2 && planQuery(spec, [{ fields, isUnique: false }], '') !== null;
  const hint = isEnough ? `declare indexes: { ${name}: [${list}] }` : undefined;
  const advice = hint
    ? `${hint}, or pass { scan: true } to read all rows`
    : 'an index supports one range, on the first field of the order; pass { scan: true } to read all rows';
  return new CollectionError('no-index', `no index of ${collection} serves this query: ${advice}`, {
    hint,
  });
}
