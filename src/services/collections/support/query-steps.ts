import { isRecord } from '../../../kit/checks.ts';
import { checks, invalid } from '../model/errors.ts';
import { placeIn } from '../model/queries/merged-spans.ts';
import {
  hasFilter,
  noIndex,
  orderInScope,
  planQuery,
  readConditions,
  unboundedField,
  withoutFilter,
  type Plan,
  type QuerySpec,
} from '../model/queries/query-plan.ts';
import { RowOrder } from '../model/queries/row-order.ts';
import { behind, compareKeys } from '../model/sort-key.ts';
import type { RowContext } from './backend.ts';
import { checkQueryFields } from './field-warnings.ts';
import type { QueryOptions, WhereOptions } from './query-types.ts';

/* The steps that all queries have in common, wherever their rows are. */

export const PAGE_SIZE = 50;
export const PAGE_SIZES = [1, 1_000] as const;

/** The most rows of an observed list, which is also its default. */
export const LIST_SIZE_MAX = 10_000;

/** The rows to read for the first one, if pending writes may remove some. */
export const FIRST_SIZE = 8;

/** A part of an index. */
export type Rest = Pick<Plan, 'from' | 'to'>;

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
  const unbounded = unboundedField(conditions as object);
  return unbounded === undefined ? query : { ...query, unbounded };
}

/** Reads the arguments of `orderBy`. `options` may be a direction as in SQL. */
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
    throw invalid(
      "the second argument of orderBy must be 'asc', 'desc' or { reverse }, as in orderBy(['a', 'b'], { reverse: true })",
    );
  }
  return { order, isReversed: Boolean(options['reverse']) };
}

export function readSize(size: number = PAGE_SIZE): number {
  return checks.integer('size', size, PAGE_SIZES);
}

/** The same for an observed list. */
export function readListSize(size: number = LIST_SIZE_MAX): number {
  return checks.integer('size', size, [1, LIST_SIZE_MAX]);
}

/** Whether a list of this size may have more rows than any page, so that it must not be read again for a change. */
export function isLongList(size: number): boolean {
  return size > PAGE_SIZES[1] && size <= LIST_SIZE_MAX;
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

/** The order of a query's rows in memory. Throws `no-index`, and `invalid-argument` for another query's cursor. */
export function rowOrderOf(context: RowContext, query: QueryOptions, after?: string): RowOrder {
  const { isRemote, indexes, key } = context;
  // A client reads only the rows of its scope, so its queries need no index.
  const plan = planOf(context, isRemote ? { ...query, isScanAllowed: true } : query);
  const isInScope = isRemote && !plan && !query.isScanAllowed && !query.ranges.get(key)?.in;
  const spec = isInScope ? { ...query, order: orderInScope(query, indexes, key) } : query;
  const order = new RowOrder(spec, plan, key);
  if (after === undefined || (order.sorting.isUnique && !plan)) return order;
  // Stored: a page may have kept a cursor of a scan from before 0.7.0, which ends at its last row in both directions.
  const isFormer = !plan && typeof after === 'string' && !after.endsWith(behind(behind('')));
  if (plan && !plan.merge) cut(plan, after, query.isReversed);
  else placeIn(after, order.sorting.fields.length, query.isReversed || isFormer);
  return order;
}

/** The part of a plan's range that is behind the end of a page. */
export function cut({ from, to }: Rest, after: string | undefined, reverse: boolean): Rest {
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
