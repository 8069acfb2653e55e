import type { PendingView, PendingWrite } from '../local/pending-writes.ts';
import { referencesOf } from '../model/constraints/constraint.ts';
import type { RowId, StoredRow } from '../model/index-entry.ts';
import type { RowPage } from '../model/queries/row-order.ts';
import { rowName } from '../support/row-changes.ts';
import type { OrderedRead } from './table-watch.ts';

export type Entry = OrderedRead & { readonly view: PendingView };

/** The committed rows of a read, and what the outbox has changed in its collection. */
interface Committed {
  readonly entry: Entry;
  readonly page: RowPage;
  readonly overlay: readonly PendingWrite[];
}

/**
 * Draws this tab's pending writes on the pages of a snapshot. A deletion takes the rows of its cascade with it, so that
 * no join finds a row without its parent. `deleting` has the reads of the rows that such writes delete.
 */
export function drawPending(all: readonly Committed[]): {
  pages: Map<Entry, RowPage>;
  deleting: Set<Entry>;
} {
  const pages = new Map(all.map(one => [one.entry, drawn(one)]));
  const deleting = new Set<Entry>();
  const gone = new Set<string>();
  const remove = (entry: Entry, row: StoredRow): void => {
    deleting.add(entry);
    gone.add(rowName(entry.context.name, entry.order.idOf(row)));
  };
  for (const { entry, page, overlay } of all) {
    if (pages.get(entry) === page) continue;
    const rows = new Map(page.rows.map(row => [entry.order.idOf(row), row]));
    for (const { id, apply } of [...entry.view.writes, ...overlay]) {
      const row = id === undefined ? undefined : rows.get(id);
      if (row && !apply(row)) remove(entry, row);
    }
  }
  for (let count = 0; count < gone.size;) {
    count = gone.size;
    for (const [entry, page] of pages) {
      const cascades = referencesOf(entry.context.indexes).filter(
        one => one.onDelete === 'cascade',
      );
      const isOrphan = (row: StoredRow): boolean =>
        cascades.some(({ collection, field }) =>
          gone.has(rowName(collection, row[field] as RowId)),
        );
      const orphans = new Set(page.rows.filter(isOrphan));
      for (const row of orphans) remove(entry, row);
      pages.set(entry, { ...page, rows: page.rows.filter(row => !orphans.has(row)) });
    }
  }
  return { pages, deleting };
}

/** A later page shows only the pending rows behind its cursor. */
function drawn({ entry, page, overlay }: Committed): RowPage {
  const { window, order, view, isObserved, tellsPending } = entry;
  const own = view.draw(page, overlay);
  if (own === page || isObserved || tellsPending) return own;

  const { after } = window;
  if (after === undefined) return { ...page, rows: own.rows };

  const isShown = (row: StoredRow): boolean =>
    !own.pending?.has(order.idOf(row)) || order.compare(order.placeOf(row) ?? '', after) > 0;
  return { ...page, rows: own.rows.filter(isShown) };
}
