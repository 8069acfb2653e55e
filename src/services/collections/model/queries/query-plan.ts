import { kindOf } from '../../../../kit/checks.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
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
import type { StoredRow } from '../values/stored-row.ts';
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

/** A condition on a field that holds a list. No index serves it: it filters the rows that the rest of the query finds. */
export interface HasMember<Value = KeyPart> {
  /** Matches the lists that contain this value. */
  readonly has: Value;
}

/** Either bounds, a list or a member. */
export type Range = ValueRange & Partial<OneOf> & Partial<HasMember>;

/** The fields whose values are the place of a row in a query, and so its cursor. The last one is the primary key. */
export interface Sorting {
  readonly fields: readonly string[];
  /** Whether a place has the primary key only after a null, as in a unique index. */
  readonly isUnique: boolean;
}

/** What a gateway adds to a client's query, beside the conditions of the client's scope. */
export interface QueryScope {
  /** That of the query as the client has asked it. The scope changes neither the order nor the cursors. */
  readonly sorting: Sorting;
  /** The conditions of the scope alone. */
  readonly conditions: Pick<QuerySpec, 'equal' | 'ranges'>;
  isVisible(row: StoredRow): boolean;
  /** Returns a function that gets each row that one call filters, and throws when they are too many. */
  readonly limit: (() => (row: StoredRow) => void) | undefined;
}

/** What a query asks for, by names of fields. */
export interface QuerySpec {
  readonly equal: ReadonlyMap<string, KeyPart>;
  readonly ranges: ReadonlyMap<string, Range>;
  readonly order: readonly string[];
  readonly scope?: QueryScope;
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
    } else if (typeof condition === 'object' && condition !== null && 'has' in condition) {
      ranges.set(field, checkMember(field, condition));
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

/** The first field with a range whose bounds are all undefined. `readConditions` leaves such a range out. */
export function unboundedField(conditions: object): string | undefined {
  const isUnbounded = ([, condition]: [string, unknown]): boolean =>
    typeof condition === 'object' &&
    condition !== null &&
    Object.values(condition).every(bound => bound === undefined);
  return Object.entries(conditions).find(isUnbounded)?.[0];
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

function checkMember(field: string, given: { readonly has: unknown }): HasMember {
  const has = given.has as KeyPart;
  if (has !== null && !['string', 'number', 'boolean'].includes(typeof has)) {
    throw invalid(
      `has for ${field} must be null, a boolean, a number or a string, got ${kindOf(has)}`,
    );
  }
  if (isFolded(field) || Object.keys(given).length > 1) {
    throw invalid(`has for ${field} cannot be combined with folded, from, to or prefix`);
  }
  encodeKey([has]); // Throws for what no row can have.
  return { has };
}

/** Whether the rows that the plan of a query finds must still be filtered. */
export function hasFilter({ ranges }: QuerySpec): boolean {
  return [...ranges.values()].some(range => 'has' in range);
}

/** The part of a query that an index can serve. */
export function withoutFilter(spec: QuerySpec): QuerySpec {
  if (!hasFilter(spec)) return spec;
  return { ...spec, ranges: new Map([...spec.ranges].filter(([, range]) => !('has' in range))) };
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
      `the condition for ${field} must be a value, or an object with in, has, from, to or prefix`,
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
  query: QuerySpec,
  indexes: readonly IndexDeclaration[],
  key: string,
): Plan | null {
  const wanted = query.scope?.sorting;
  const spec = withoutFilter(wanted ? { ...query, order: untilKey(wanted.fields, key) } : query);
  // A listed field needs the same index as an equal one.
  const [single] = branchesOf(spec, () => [null]) as [QuerySpec];
  for (const index of [null, ...indexes]) {
    const fields = index?.isUnique ? index.fields : [...(index?.fields ?? []), key];
    if (!serves(fields, single, key)) continue;
    if (single === spec) {
      const plan = { index, ...span(fields, spec) };
      if (!wanted || isSameValue(wanted, sortingOfIndex(index, key))) return plan;
    }
    if (wanted?.isUnique) continue; // A merged place always has the primary key.
    checkBranches(spec.ranges); // A gateway may have added a list.
    const branches = branchesOf(spec, values => values).map((one): Branch => ({
      ...span(fields, one),
      fixed: one.equal,
    }));
    const order =
      wanted?.fields ?? untilKey([...orderOf(spec), ...fields.slice(single.equal.size)], key);
    return { index, from: KEY_START, to: KEY_END, merge: { branches, fields, order } };
  }
  return null;
}

/** The fields that decide an order: each once, up to the primary key. */
function untilKey(fields: readonly string[], key: string): string[] {
  const all = [...new Set([...fields, key])];
  return all.slice(0, all.indexOf(key) + 1);
}

function sortingOfIndex(index: IndexDeclaration | null, key: string): Sorting {
  return { fields: [...(index?.fields ?? []), key], isUnique: index?.isUnique ?? false };
}

/** How a query sorts its rows, whether they come from the ring, a gateway or a copy. */
export function sortingOf(spec: QuerySpec, plan: Plan | null, key: string): Sorting {
  if (spec.scope) return spec.scope.sorting;
  if (plan && !plan.merge) return sortingOfIndex(plan.index, key);
  return { fields: plan?.merge?.order ?? untilKey(orderOf(spec), key), isUnique: false };
}

/**
 * The order of a client's query that no index serves by itself. The client does not know its scope. So it and its gateway
 * both take the first index that would serve the query with the fewest further conditions.
 */
export function orderInScope(
  spec: QuerySpec,
  indexes: readonly IndexDeclaration[],
  key: string,
): readonly string[] {
  for (let count = 1; indexes.some(({ fields }) => fields.length >= count); count++) {
    for (const index of indexes) {
      const added = index.fields.slice(0, count).filter(field => !spec.equal.has(field));
      const lists = added.map((field): [string, Range] => [field, { in: [null] }]);
      const ranges = new Map([...lists, ...spec.ranges]);
      const merge = planQuery({ ...spec, ranges }, [index], key)?.merge;
      if (merge) return merge.order;
    }
  }
  return spec.order;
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
export function noIndex(collection: string, query: QuerySpec): CollectionError {
  const spec = withoutFilter({ equal: query.equal, ranges: query.ranges, order: query.order });
  const [{ equal, ranges }] = branchesOf(spec, () => [null]) as [QuerySpec];
  const fields = [...new Set([...equal.keys(), ...ranges.keys(), ...orderOf(spec)])];
  const [first = '', ...others] = fields.map(sourceOf);
  const name = first + others.map(each => each.charAt(0).toUpperCase() + each.slice(1)).join('');
  const list = fields.map(field => `'${field}'`).join(', ');
  const isEnough = ranges.size < 2 && planQuery(spec, [{ fields, isUnique: false }], '') !== null;
  const hint = isEnough && first ? `declare indexes: { ${name}: [${list}] }` : undefined;
  const advice = hint
    ? `${hint}, or pass { scan: true } to read all rows`
    : `${isEnough ? 'has needs an indexed condition or order beside it' : 'an index supports one range, on the first field of the order'}; pass { scan: true } to read all rows`;
  return new CollectionError('no-index', `no index of ${collection} serves this query: ${advice}`, {
    hint,
  });
}
