import type { Value } from '../../../index.ts';
import { checks, CollectionError, invalid } from '../model/errors.ts';
import { withFolded } from '../model/folded.ts';
import { partOf, type RowId, type StoredRow } from '../model/index-entry.ts';
import { mergedPlace, spansAfter } from '../model/queries/merged-spans.ts';
import {
  noIndex,
  orderOf,
  planQuery,
  readConditions,
  type Plan,
  type QuerySpec,
} from '../model/queries/query-plan.ts';
import { meets, RowOrder, type RowWindow } from '../model/queries/row-order.ts';
import { behind, compareKeys, encodeKey } from '../model/sort-key.ts';
import type { IndexDeclaration, IndexRecord } from '../model/schema-record.ts';
import type { RowContext } from './backend.ts';
import type { QueryOptions } from './query-types.ts';

/* The steps that queries inside and outside a transaction have in common. */

const PAGE_SIZE = 50;
const PAGE_SIZES = [1, 1_000] as const;

/** The rows to read for the first one, if pending writes may remove some. */
export const FIRST_SIZE = 8;

/** A stored row, and its sort key in the query's order. */
export type Found = { readonly key: string; readonly row: StoredRow };
export type FoundPage = { readonly found: readonly Found[]; readonly end: string | null };
export type Rest = Pick<Plan, 'from' | 'to'>;

/** Reads the arguments of `where`. */
export function readWhere(conditions: unknown, isScanAllowed: boolean): QueryOptions {
  return { ...readConditions(conditions), order: [], isReversed: false, isScanAllowed };
}

/** Reads the first argument of `orderBy`. */
export function readOrder(fields: unknown): readonly string[] {
  const order = typeof fields === 'string' ? [fields] : fields;
  if (Array.isArray(order) && order.every(field => typeof field === 'string')) return order;
  throw invalid(
    "orderBy must be called with a field name or an array of field names, as in orderBy('due')",
  );
}

export function readSize(size: number = PAGE_SIZE): number {
  return checks.integer('size', size, PAGE_SIZES);
}

/** Null when the rows of `scanPlan` are to be read, and filtered. */
export function planOf({ key, indexes, name }: RowContext, query: QueryOptions): Plan | null {
  // A list of keys is short, so its rows need no index for other conditions, or for their order.
  if (query.ranges.get(key)?.in) return planQuery(query, [], key);
  const plan = planQuery(query, indexes, key);
  if (plan === null && !query.isScanAllowed) throw noIndex(name, query);
  return plan;
}

/** What a query without a plan reads: the rows with the listed keys, or all. */
export function scanPlan({ key }: RowContext, query: QuerySpec): Plan {
  const ranges = new Map([...query.ranges].filter(([field, range]) => field === key && range.in));
  return planQuery({ equal: new Map(), ranges, order: [] }, [], key) as Plan;
}

/** The order of a query's rows in memory. Throws `no-index`, and `invalid-argument` for another query's cursor. */
export function rowOrderOf(context: RowContext, query: QueryOptions, after?: string): RowOrder {
  // A gateway adds the fields of its read rule, so only it knows which index serves the query.
  const plan = planOf(context, context.isRemote ? { ...query, isScanAllowed: true } : query);
  if (plan) cut(plan, after, query.isReversed);
  return new RowOrder(query, plan, context.key);
}

/** The error for an index that is not ready. `stored` is undefined if the schema lacks it. */
export function unusable(
  name: string,
  { fields }: IndexDeclaration,
  stored: IndexRecord | undefined,
): CollectionError {
  const subject = `the index of ${name} by ${fields.join(', ')}`;
  if (stored) {
    return new CollectionError('index-building', `${subject} is not complete yet: await ready()`);
  }
  const advice = 'call ready() to build it again or to get the cause';
  return new CollectionError('no-index', `${subject} was dropped or could not be built: ${advice}`);
}

/** The part of a plan's range that is behind the end of a page. */
function cut({ from, to }: Rest, after: string | undefined, reverse: boolean): Rest {
  if (after === undefined) return { from, to };
  if (typeof after !== 'string' || compareKeys(after, from) < 0 || compareKeys(after, to) > 0) {
    throw invalid('after must be the end of a page of the same query');
  }
  return reverse ? { from, to: after } : { from: after, to };
}

/** The parts of its index that a plan reads. */
export function spansOf(plan: Plan): readonly Rest[] {
  return (
    plan.merge?.branches.map(({ from, to }) => ({ from, to })) ?? [{ from: plan.from, to: plan.to }]
  );
}

/** The rows of all spans of a plan, in ascending order. */
export function merged({ merge }: Plan, found: readonly Found[]): readonly Found[] {
  if (!merge) return found;
  const idField = merge.order.at(-1) as string;
  return found
    .map(({ key, row }) => ({ key: mergedPlace(merge, key, row[idField] as RowId), row }))
    .sort((a, b) => compareKeys(a.key, b.key));
}

/** One page of a plan's rows. `read` returns the first rows of a span, in the direction of the query. */
export async function readPage(
  plan: Plan,
  { size, after, reverse, limit = size + 1 }: RowWindow & { reverse: boolean; limit?: number },
  read: (
    range: Rest & { readonly reverse: boolean; readonly limit: number },
  ) => Promise<readonly Found[]>,
): Promise<FoundPage> {
  if (!plan.merge) {
    return pageOf(await read({ ...cut(plan, after, reverse), reverse, limit }), size, reverse);
  }
  const spans = after === undefined ? spansOf(plan) : spansAfter(plan.merge, after, reverse);
  const terms = { reverse, limit: after === undefined ? limit : limit + 1 };
  const parts = await Promise.all(spans.map(span => read({ ...span, ...terms })));
  return pageOf(behindCursor(merged(plan, parts.flat()), after, reverse), size, reverse);
}

function behindCursor(all: readonly Found[], after: string | undefined, reverse: boolean): Found[] {
  return (reverse ? all.toReversed() : all).filter(
    ({ key }) => after === undefined || compareKeys(key, after) * (reverse ? -1 : 1) > 0,
  );
}

/** The page of the rows that were read from an index. One row more than `size` shows that there is another page. */
function pageOf(found: readonly Found[], size: number, reverse: boolean): FoundPage {
  const shown = found.slice(0, size);
  const last = found.length > size ? shown.at(-1)?.key : undefined;
  return { found: shown, end: last === undefined ? null : reverse ? last : behind(last) };
}

/** A stored row with all that the conditions and the order refer to. */
export async function comparable(
  { validator }: RowContext,
  { equal, ranges, order }: QuerySpec,
  stored: StoredRow,
): Promise<StoredRow> {
  const fields = [...equal.keys(), ...ranges.keys(), ...order];
  return withFolded([{ fields }], await validator.current(stored));
}

/** The rows among these pages that meet the conditions, in ascending order: with `plan`, in that of its index. */
export async function scan(
  context: RowContext,
  query: QuerySpec,
  pages:
    | AsyncIterable<readonly (readonly [string, Value])[]>
    | Iterable<readonly (readonly [string, Value])[]>,
  plan: Plan | null = null,
): Promise<Found[]> {
  const fields = [...orderOf(query), context.key];
  const [found, taken] = [[] as Found[], new Set<string>()];
  const order = plan && new RowOrder({ ...query, isReversed: false }, plan, context.key);
  for await (const entries of pages) {
    for (const [id, value] of entries) {
      const row = value as StoredRow;
      const current = await comparable(context, query, row);
      if (!meets(current, query)) continue;
      const key = order?.placeOf(current) ?? encodeKey(fields.map(field => partOf(current, field)));
      // Two rows may have one value of a unique index.
      found.push({ key: taken.has(key) ? key + id : key, row });
      if (order) taken.add(key);
    }
  }
  return found.sort((a, b) => compareKeys(a.key, b.key));
}

/** One page of the result of `scan`. */
export function scanPage(
  all: readonly Found[],
  { size, after }: RowWindow,
  reverse: boolean,
): FoundPage {
  const rest = behindCursor(all, after, reverse);
  const found = rest.slice(0, size);
  return { found, end: rest.length > size ? (found.at(-1)?.key ?? null) : null };
}
