import type { StoredRow } from '../../../model/index-entry.ts';
import type { Span } from '../../../model/queries/merged-spans.ts';
import type { RowOrder, RowWindow } from '../../../model/queries/row-order.ts';
import type { IndexDeclaration } from '../../../model/schema-record.ts';
import { behindAll } from '../../../model/sort-key.ts';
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

export function searchOfPage(order: RowOrder, window: RowWindow): RowSearch {
  const { plan, onlyKey } = order;
  const within = plan && { index: plan.index, spans: spansOf(plan) };
  return { meets: row => order.meets(row), onlyKey, within, page: { ...window, order } };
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
      if (place !== last && --placesLeft < 0) break;
      last = place;
      yield key;
    }
  }
}
