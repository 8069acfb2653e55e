import { CollectionError } from '../../model/errors.ts';
import { withFolded } from '../../model/folded.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { mergedPlace, spansAfter } from '../../model/queries/merged-spans.ts';
import { hasFilter, planQuery, type Plan, type QuerySpec } from '../../model/queries/query-plan.ts';
import { meets, RowOrder, type RowWindow } from '../../model/queries/row-order.ts';
import { behind, compareKeys, KEY_END, KEY_START } from '../../model/sort-key.ts';
import type { IndexDeclaration, IndexRecord } from '../../model/schema-record.ts';
import type { RowContext } from '../../support/backend.ts';
import { cut, PAGE_SIZES, spansOf, type Rest } from '../../support/query-steps.ts';

/* The steps that read the rows of a query from the ring, inside and outside a transaction. */

/** A stored row, and its sort key in the query's order. */
export type Found = { readonly key: string; readonly row: StoredRow };
export type FoundPage = { readonly found: readonly Found[]; readonly end: string | null };

/** Returns the first rows of a span, in the direction of the query. */
export type SpanReader = (
  range: Rest & { readonly reverse: boolean; readonly limit: number },
) => Promise<readonly Found[]>;

/** What one query has found out about stored rows, so that a change of one row costs no work for the others. */
export class RowMemo {
  readonly isMet = new WeakMap<StoredRow, boolean>();
  readonly scanPlaces = new WeakMap<StoredRow, string | null>();
  readonly mergedPlaces = new WeakMap<StoredRow, string>();
}

/** All rows, by their keys. */
export const ALL_ROWS: Plan = { index: null, from: KEY_START, to: KEY_END };

/** What a query without a plan reads: the rows with its keys, those of a client's scope, or all. */
export function scanPlan({ key, indexes }: RowContext, { equal, ranges, scope }: QuerySpec): Plan {
  const keys = equal.has(key) ? [equal.get(key) ?? null] : ranges.get(key)?.in;
  const sources = keys
    ? [{ equal: new Map(), ranges: new Map([[key, { in: keys }]]) }]
    : scope && [{ equal, ranges }, scope.conditions];
  const plans = sources?.map(source => planQuery({ ...source, order: [] }, indexes, key));
  return plans?.find(plan => plan !== null) ?? ALL_ROWS;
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

/** The rows of all spans of a plan, in ascending order. */
export function merged({ merge }: Plan, found: readonly Found[], memo?: RowMemo): readonly Found[] {
  if (!merge) return found;
  const idField = merge.order.at(-1) as string;
  const placed = found.map(({ key, row }) => {
    const place = memo?.mergedPlaces.get(row) ?? mergedPlace(merge, key, row[idField] as RowId);
    memo?.mergedPlaces.set(row, place);
    return { key: place, row };
  });
  return placed.sort((a, b) => compareKeys(a.key, b.key));
}

/** A reader of the rows that meet a query's `has`. It reads on, in growing steps, until it has found enough. */
export function filtered(
  context: RowContext,
  query: QuerySpec,
  read: SpanReader,
  memo?: RowMemo,
): SpanReader {
  if (!hasFilter(query)) return read;
  const check = query.scope?.limit?.();
  return async ({ limit, reverse, ...span }) => {
    const kept: Found[] = [];
    let rest = span;
    for (let size = limit; ; size = Math.min(2 * size, PAGE_SIZES[1])) {
      const found = await read({ ...rest, reverse, limit: size });
      for (const one of found) {
        check?.(one.row);
        const isMet =
          memo?.isMet.get(one.row) ?? meets(await comparable(context, query, one.row), query);
        memo?.isMet.set(one.row, isMet);
        if (!isMet) continue;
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
  memo?: RowMemo,
): Promise<FoundPage> {
  if (!plan.merge) {
    return pageOf(await read({ ...cut(plan, after, reverse), reverse, limit }), size, reverse);
  }
  const spans = after === undefined ? spansOf(plan) : spansAfter(plan.merge, after, reverse);
  const terms = { reverse, limit: after === undefined ? limit : limit + 1 };
  const parts = await Promise.all(spans.map(span => read({ ...span, ...terms })));
  return pageOf(behindCursor(merged(plan, parts.flat(), memo), after, reverse), size, reverse);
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
  memo?: RowMemo,
): Promise<Found[]> {
  const found = [] as Found[];
  const taken = new Set<string>();
  const order = new RowOrder({ ...query, isReversed: false }, plan, context.key);
  const check = query.scope?.limit?.();
  for await (const page of pages) {
    for (const { row } of page) {
      check?.(row);
      let key = memo?.scanPlaces.get(row);
      if (key === undefined) {
        key = order.placeOf(await context.validator.current(row));
        memo?.scanPlaces.set(row, key);
      }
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
