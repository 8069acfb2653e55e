import type { StoredRow } from '../../../model/index-entry.ts';
import type { Span } from '../../../model/queries/merged-spans.ts';
import {
  hasFilter,
  orderOf,
  planQuery,
  withoutFilter,
  type Plan,
  type QuerySpec,
} from '../../../model/queries/query-plan.ts';
import type { RowOrder, RowWindow } from '../../../model/queries/row-order.ts';
import type { IndexDeclaration } from '../../../model/schema-record.ts';
import { behindAll } from '../../../model/sort-key.ts';
import type { RowContext } from '../../../support/backend.ts';
import { spansOf } from '../../../support/query-steps.ts';
import type { IndexEntry } from './table-index.ts';
import type { Table } from './table.ts';

/** Which rows of a local copy a query or a constraint asks for, and where they can be. */
export interface RowSearch {
  meets(row: StoredRow): boolean;
  readonly onlyKey: string | null;
  /** Null if no index has the rows side by side. */
  readonly within: {
    readonly index: IndexDeclaration | null;
    readonly spans: readonly Span[];
  } | null;
  /** Set if only one page of the rows is needed. */
  readonly page?: RowWindow & { readonly order: RowOrder };
}

export function searchOfPage(context: RowContext, order: RowOrder, window: RowWindow): RowSearch {
  const spec = withoutFilter(order.spec);
  const { onlyKey } = order;
  const plan = order.plan ?? (context.isRemote ? planWithoutScope(context, spec) : null);
  const within = plan && { index: plan.index, spans: spansOf(plan) };
  // Without a plan of its own and without `orderBy`, a query sorts a range by the rows' keys, unlike the index.
  const isInOrder = order.plan !== null || rangeOf(spec).every(one => one === orderOf(spec)[0]);
  const page = isInOrder && { page: { ...window, order } };
  return { meets: row => order.meets(row), onlyKey, within, ...page };
}

/**
 * A gateway adds a client's groups to its query, so the declared index begins with a field that the query lacks. The
 * copy then gets an index of the query's own fields. They must be in a declared index, or a row might not fit.
 */
function planWithoutScope({ indexes, key }: RowContext, spec: QuerySpec): Plan | null {
  const lists = [...spec.ranges].flatMap(([field, range]) => (range.in ? field : []));
  const fixed = [...spec.equal.keys(), ...lists].sort();
  const all = new Set([...fixed, ...rangeOf(spec), ...orderOf(spec)]);
  const fields = [...all].filter(field => field !== key);
  const isDeclared = indexes.some(index => fields.every(field => index.fields.includes(field)));
  return isDeclared ? planQuery(spec, [{ fields, isUnique: false }], key) : null;
}

/** The fields that have bounds. */
function rangeOf({ ranges }: QuerySpec): string[] {
  return [...ranges].flatMap(([field, range]) => (range.in ? [] : field));
}

/** Looks at the rows whose sort keys by these fields begin with one of the prefixes. */
export function searchOfPrefixes(
  fields: readonly string[],
  prefixes: readonly string[],
  meets: RowSearch['meets'],
): RowSearch {
  const spans = prefixes.map(from => ({ from, to: behindAll(from) }));
  return { meets, onlyKey: null, within: { index: { fields, isUnique: false }, spans } };
}

/** The rows that meet a search, by their keys and in no order. For a page, it may leave out rows far from that page. */
export function findRows(
  table: Table,
  search: RowSearch,
  isOptimistic: boolean,
): Map<string, StoredRow> {
  const rows = new Map<string, StoredRow>();
  for (const key of search.onlyKey === null ? candidates(table, search) : [search.onlyKey]) {
    const row = table.row(key, isOptimistic);
    if (row && search.meets(row)) rows.set(key, row);
  }
  return rows;
}

/** An index has only committed rows, so every pending row is a candidate, and none counts towards a page. */
function* candidates(table: Table, { within, page }: RowSearch): Generator<string> {
  if (!within) return yield* table.keys();
  yield* table.pendingKeys();
  const index = table.indexBy(within.index);
  if (!page?.order.plan) yield* index.misfits;
  const filter = page && hasFilter(page.order.spec) ? page.order : null;
  const isPassed = ({ key, place }: IndexEntry): boolean => {
    if (page?.after === undefined) return false;
    // The cursors of a query with `in` are not places of its index.
    const own = page.order.placeOf(table.row(key, false) as StoredRow) ?? place;
    return page.order.compare(own, page.after) <= 0;
  };
  for (const span of within.spans) {
    // Beside the page: a place on each side of the cursor, and one that tells whether a next page exists.
    let placesLeft = (page?.size ?? Infinity) + 3;
    let last: string | undefined;
    for (const { key, place } of index.walk(span, page?.order.isReversed ?? false, isPassed)) {
      if (table.isPending(key)) continue;
      if (filter && !filter.meets(table.row(key, false) as StoredRow)) continue;
      if (place !== last) {
        placesLeft -= 1;
        if (placesLeft < 0) break;
      }
      last = place;
      yield key;
    }
  }
}
