import { codeOf } from '../../../kit/errors.ts';
import { guarded } from '../../../kit/listeners.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { RowId, StoredRow } from '../model/index-entry.ts';
import type { RowPage } from '../model/queries/row-order.ts';
import { isSameValue } from '../model/values/same-value.ts';
import type { RowContext, RowFeed, Rows, RowSink } from '../support/backend.ts';
import { unlessOutdated } from '../support/latest-version.ts';
import { readSize, rowOrderOf } from '../support/query-steps.ts';
import type { ObserveRowsOptions, QueryOptions, RowsDetails } from '../support/query-types.ts';
import { untilLeft } from '../support/store.ts';
import { PendingView } from './pending-writes.ts';

const NONE: ReadonlySet<RowId> = new Set();

/** A collection and its rows. */
export interface ObservedRows {
  readonly context: RowContext;
  /** An offline collection also tells whether the caller is part of a transaction's function. */
  readonly use: <T>(work: (rows: Rows, isInside?: boolean) => T | Promise<T>) => Promise<T>;
}

export type QueryObserver = (rows: readonly StoredRow[], details: RowsDetails) => void;

/** Implements `Query.observe`: feeds the observer, with pending writes if it asks. */
export function observeQuery(
  { context, use }: ObservedRows,
  query: QueryOptions,
  observer: QueryObserver,
  { optimistic = false, watchHasMore = false, signal, onError, ...options }: ObserveRowsOptions,
): () => void {
  const [size, order] = [readSize(options.size), rowOrderOf(context, query)];
  if (signal?.aborted) return () => {};
  const terms = { size, isOptimistic: optimistic, localFirst: options.localFirst ?? false };
  const { environment, store } = context;
  let feed: RowFeed | undefined;
  let [read, told]: [RowPage?, unknown?] = [];
  let isOver = false;
  // Neither a writer nor another view must see an error of the observer.
  const tell = guarded(environment, (call: () => void) => isOver || call());
  const redraw = (): void => {
    if (!read) return;
    const { rows, end, pending = NONE, isLocal = false } = view?.draw(read) ?? read;
    const news = [rows, watchHasMore && end !== null, [...pending], isLocal];
    if (isSameValue(news, told)) return;
    told = news;
    tell(() => observer(rows, { hasMore: end !== null, pending, isLocal }));
  };
  const reread = (): void => feed?.refresh();
  const view = optimistic ? new PendingView(context, order, { size }, { redraw, reread }) : null;
  const show = (page: RowPage): void => {
    try {
      read = unlessOutdated(context, query, page);
    } catch (error) {
      read = undefined;
      return sink.onError(error);
    }
    redraw();
  };
  const sink: RowSink = {
    show,
    beginReading() {
      const dropIncluded = view?.beginReading();
      return page => {
        dropIncluded?.();
        show(page);
      };
    },
    onError(error) {
      if (codeOf(error) === 'denied') read = told = undefined; // The observer hears when the rows are allowed again.
      if (optimistic) told = undefined; // A view shows the error until it is told rows again.
      tell(() => (onError ? onError(error) : environment.reportError(error)));
    },
  };
  use(rows => {
    if (!isOver) feed = rows.observe(query, terms, sink);
  }).catch((error: unknown) => sink.onError(error));
  const stop = untilLeft(store, () => {
    isOver = true;
    view?.close();
    feed?.stop();
  });
  const cancel = onAbort(signal, stop);
  return () => {
    cancel();
    stop();
  };
}
