import { logoutOf } from '../../../kit/logout.ts';
import { beginCall } from '../../../kit/transactions.ts';
import { copyOf } from '../local/offline/copy/local-rows.ts';
import { loadedEngine } from '../local/offline/on-demand.ts';
import { PendingView } from '../local/pending-writes.ts';
import { remoteOf } from '../local/remote.ts';
import { CollectionError } from '../model/errors.ts';
import type { RowOrder, RowPage } from '../model/queries/row-order.ts';
import type { RowContext } from '../support/backend.ts';
import { unlessOutdated } from '../support/latest-version.ts';
import { readListSize, rowOrderOf } from '../support/query-steps.ts';
import type { QueryOptions } from '../support/query-types.ts';
import { asRing, perStore } from '../support/store.ts';
import type { OrderedRead } from './table-watch.ts';

/* The rows that a new view can show in its first frame: those of an offline copy, or of another view of its query. */

type Shown = () => RowPage | undefined;

/** For each `Query` object: its first rows with the pending writes, if they are in memory. */
export const peeks = /* @__PURE__ */ new WeakMap<object, (size?: number) => RowPage | undefined>();

const views = /* @__PURE__ */ perStore<Map<string, Set<Shown>>>();

function viewsOf({ store, name }: RowContext): Map<string, Set<Shown>> {
  return views(store, name, () => new Map());
}

function nameOf({ validator }: RowContext, order: RowOrder, size: number): string {
  return `${validator.version} ${size} ${order.name}`;
}

/** Offers the rows of an observer to new views, until the returned function is called. */
export function shareRows({ context, order, window }: OrderedRead, shown: Shown): () => void {
  const all = viewsOf(context);
  const name = nameOf(context, order, window.size);
  const equal = all.get(name) ?? new Set();
  all.set(name, equal.add(shown));
  return () => {
    if (equal.delete(shown) && equal.size === 0) all.delete(name);
  };
}

export function peekRows(
  context: RowContext,
  query: QueryOptions,
  size?: number,
): RowPage | undefined {
  if (remoteOf(context.store)?.forgotten.aborted) return undefined;
  if (logoutOf(asRing(context.store))) return undefined;
  // A gateway's action may be the caller, and these rows cannot be delayed. The view's observer gets them.
  if (beginCall(context.store)) return undefined;

  try {
    const order = rowOrderOf(context, query);
    const window = { size: readListSize(size) };
    const [shown] = viewsOf(context).get(nameOf(context, order, window.size)) ?? [];
    let page = shown?.();
    const copied = page ? null : loadedEngine(context.store)?.peek(context, order, window);
    if (copied) {
      // The outbox may not have got the latest writes yet.
      const view = new PendingView(context, order, window);
      view.close();
      page = view.draw(copied);
    }
    return page && unlessOutdated(context, query, { ...page, rows: page.rows.map(copyOf) });
  } catch (error) {
    if (error instanceof CollectionError) return undefined; // The view's observer reports it.
    throw error;
  }
}
