import { isRecord } from '../../../kit/checks.ts';
import { checks, CollectionError, invalid } from '../model/errors.ts';
import { withFolded } from '../model/folded.ts';
import { rowKey, type RowId, type StoredRow } from '../model/index-entry.ts';
import { mergedPlace, placeIn, spansAfter } from '../model/queries/merged-spans.ts';
import {
  hasFilter,
  noIndex,
  orderInScope,
  planQuery,
  readConditions,
  withoutFilter,
  type Plan,
  type QuerySpec,
} from '../model/queries/query-plan.ts';
import { meets, RowOrder, type RowWindow } from '../model/queries/row-order.ts';
import { behind, compareKeys, KEY_END, KEY_START } from '../model/sort-key.ts';
import type { IndexDeclaration, IndexRecord } from '../model/schema-record.ts';
import type { RowContext } from './backend.ts';
import { checkQueryFields, warnOnce } from './field-warnings.ts';
import type { QueryOptions, WhereOptions } from './query-types.ts';

/* The steps that queries inside and outside a transaction have in common. */

const PAGE_SIZE = 50;
const PAGE_SIZES = [1, 1_000] as const;

/** The rows to read for the first one, if pending writes may remove some. */
export const FIRST_SIZE = 8;

/** A stored row, and its sort key in the query's order. */
export type Found = { readonly key: string; readonly row: StoredRow };
export type FoundPage = { readonly found: readonly Found[]; readonly end: string | null };
export type Rest = Pick<Plan, 'from' | 'to'>;

/** Returns the first rows of a span, in the direction of the query. */
export type SpanReader = (
  range: Rest & { readonly reverse: boolean; readonly limit: number },
) => Promise<readonly Found[]>;

/** All rows, by their keys. */
export const ALL_ROWS: Plan = { index: null, from: KEY_START, to: KEY_END };

/** Reads the arguments of `where`. */
export function readWhere(conditions: unknown, isScanAllowed: boolean): QueryOptions {
  return { ...readConditions(conditions), order: [], isReversed: false, isScanAllowed };
}

/** The same for a call of the application, which is warned of fields that no row can have. */
export function queryOf(
  context: RowContext,
  conditions: unknown,
  { scan = false }: WhereOptions,
): QueryOptions {
  const query = readWhere(conditions, scan);
  checkQueryFields(context, Object.keys(conditions as object));
  return query;
}

/** Reads the arguments of `orderBy`. In JavaScript, `options` may be a direction as in SQL. */
export function readOrder(
  context: RowContext,
  fields: unknown,
  options: unknown,
): Pick<QueryOptions, 'order' | 'isReversed'> {
  const order = typeof fields === 'string' ? [fields] : fields;
  if (!Array.isArray(order) || !order.every(field => typeof field === 'string')) {
    throw invalid(
      "orderBy must be called with a field name or an array of field names, as in orderBy('due')",
    );
  }
  checkQueryFields(context, order);
  const direction = typeof options === 'string' ? options.toLowerCase() : '';
  if (/^(asc|desc)(ending)?$/.test(direction)) {
    return { order, isReversed: direction.startsWith('d') };
  }
  if (!isRecord(options) || Object.keys(options).some(name => name !== 'reverse')) {
    warnOnce(
      context,
      `orderBy of ${context.name} ignores all options but reverse: write orderBy(['a', 'b'], { reverse: true })`,
    );
  }
  return { order, isReversed: isRecord(options) && Boolean(options['reverse']) };
}

export function readSize(size: number = PAGE_SIZE): number {
  return checks.integer('size', size, PAGE_SIZES);
}

/** Null when the rows of `scanPlan` are to be read, and filtered. */
export function planOf({ key, indexes, name }: RowContext, query: QueryOptions): Plan | null {
  // A list of keys is short, so its rows need no index for other conditions, or for their order.
  if (query.ranges.get(key)?.in) return planQuery(query, [], key);
  const plan = planQuery(query, indexes, key);
  if (!query.isScanAllowed && readsAll(query, plan)) throw noIndex(name, query);
  return plan;
}

/** Whether no index narrows or orders the rows that a query filters. */
export function readsAll(query: QuerySpec, plan: Plan | null): boolean {
  if (!plan || plan.index || !hasFilter(query)) return plan === null;
  return query.equal.size + withoutFilter(query).ranges.size === 0;
}

/** What a query without a plan reads: the rows with its keys, those of a client's scope, or all. */
export function scanPlan({ key, indexes }: RowContext, { equal, ranges, scope }: QuerySpec): Plan {
  const keys = equal.has(key) ? [equal.get(key) ?? null] : ranges.get(key)?.in;
  const sources = keys
    ? [{ equal: new Map(), ranges: new Map([[key, { in: keys }]]) }]
    : scope && [{ equal, ranges }, scope.conditions];
  const plans = sources?.map(source => planQuery({ ...source, order: [] }, indexes, key));
  return plans?.find(plan => plan !== null) ?? ALL_ROWS;
}

/** The order of a query's rows in memory. Throws `no-index`, and `invalid-argument` for another query's cursor. */
export function rowOrderOf(context: RowContext, query: QueryOptions, after?: string): RowOrder {
  const { isRemote, indexes, key } = context;
  // A client reads only the rows of its scope, so its queries need no index.
  const plan = planOf(context, isRemote ? { ...query, isScanAllowed: true } : query);
  const isInScope = isRemote && !plan && !query.isScanAllowed && !query.ranges.get(key)?.in;
  const spec = isInScope ? { ...query, order: orderInScope(query, indexes, key) } : query;
  const order = new RowOrder(spec, plan, key);
  if (after === undefined || (order.sorting.isUnique && !plan)) return order;
  // Up to release 0.6.0, a page of a scan ended at its last row in both directions.
  const isFormer = !plan && typeof after === 'string' && !after.endsWith(behind(behind('')));
  if (plan && !plan.merge) cut(plan, after, query.isReversed);
  else placeIn(after, order.sorting.fields.length, query.isReversed || isFormer);
  return order;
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

/** A reader of the rows that meet a query's `has`. It reads on, in growing steps, until it has found enough. */
export function filtered(context: RowContext, query: QuerySpec, read: SpanReader): SpanReader {
  if (!hasFilter(query)) return read;
  const check = query.scope?.limit?.();
  return async ({ limit, reverse, ...span }) => {
    const kept: Found[] = [];
    for (let [rest, size] = [span, limit]; ; size = Math.min(2 * size, PAGE_SIZES[1])) {
      const found = await read({ ...rest, reverse, limit: size });
      for (const one of found) {
        check?.(one.row);
        if (!meets(await comparable(context, query, one.row), query)) continue;
        if (kept.push(one) === limit) return kept;
      }
      const last = found[size - 1]?.key;
      if (last === undefined) return kept;
      rest = reverse ? { ...rest, to: last } : { ...rest, from: behind(last) };
    }
  };
}

/** One page of a plan's rows. */
export async function readPage(
  plan: Plan,
  { size, after, reverse, limit = size + 1 }: RowWindow & { reverse: boolean; limit?: number },
  read: SpanReader,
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
  pages: AsyncIterable<readonly Found[]> | Iterable<readonly Found[]>,
  plan: Plan | null = null,
): Promise<Found[]> {
  const [found, taken] = [[] as Found[], new Set<string>()];
  const order = new RowOrder({ ...query, isReversed: false }, plan, context.key);
  const check = query.scope?.limit?.();
  for await (const page of pages) {
    for (const { row } of page) {
      check?.(row);
      const key = order.placeOf(await context.validator.current(row));
      if (key === null) continue;
      // Two rows may have one value of a unique index.
      found.push({ key: taken.has(key) ? key + rowKey(order.idOf(row)) : key, row });
      if (order.sorting.isUnique) taken.add(key);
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
  return pageOf(behindCursor(all, after, reverse), size, reverse);
}
