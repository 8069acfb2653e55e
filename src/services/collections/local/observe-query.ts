import { guarded } from '../../../kit/listeners.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { untilLeft } from '../support/store.ts';
import type { RowId, StoredRow } from '../model/index-entry.ts';
import { LiveRows, type Derived } from '../ring/queries/live-rows.ts';
import type { ObserveRequest, RowFeed, RowSink, UseOffline } from './offline/contract.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import type { RemoteRows } from './contract.ts';
import type { PendingWrites } from './pending-writes.ts';
import type { QueryOptions } from '../ring/queries/query-steps.ts';
import type { ObserveRowsOptions, RowsDetails } from '../ring/queries/query-types.ts';
import type { RowOrder, RowPage } from '../model/queries/row-order.ts';
import { isSameValue } from '../model/values/same-value.ts';
import type { MapRange, OnRun } from '../ring/runs/sorted-map.ts';

const NONE: ReadonlySet<RowId> = new Set();

export interface ObservedContext extends OperationContext {
  readonly pending: PendingWrites;
  /** Undefined unless the collection is an offline one. */
  readonly offline: UseOffline | undefined;
  /** Undefined unless another participant reads the rows. */
  readonly remote: RemoteRows | undefined;
}

export interface QueryObserverPorts {
  readonly context: ObservedContext;
  readonly query: QueryOptions;
  readonly order: RowOrder;
  readonly size: number;
  readonly range: Pick<MapRange, 'from' | 'to'>;
  /** Reads the rows from the ring. */
  read(onRun: OnRun, onBacklog: OnRun): Promise<RowPage>;
  /** Computes them from the changes that these runs have reported. */
  derive(runs: ReadonlySet<string>): Promise<Derived<RowPage> | null>;
}

export type QueryObserver = (rows: readonly StoredRow[], details: RowsDetails) => void;

/** Implements `Query.observe`: feeds the observer from the ring or the local copy, with pending writes if it asks. */
export function observeQuery(
  ports: QueryObserverPorts,
  observer: QueryObserver,
  { optimistic = false, watchHasMore = false, signal, onError }: ObserveRowsOptions,
): () => void {
  if (signal?.aborted) return () => {};
  const { context, order, size } = ports;
  const { environment, store } = context.layout;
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
  const reread = (): void => feed.refresh();
  const view = optimistic ? context.pending.open(order, { size }, { redraw, reread }) : null;
  const show = (page: RowPage): void => {
    read = page;
    redraw();
  };
  const sink: RowSink = {
    beginReading() {
      const dropIncluded = view?.beginReading();
      return page => {
        dropIncluded?.();
        show(page);
      };
    },
    onError(error) {
      if (optimistic) told = undefined; // A view shows the error until it is told rows again.
      tell(() => (onError ? onError(error) : environment.reportError(error)));
    },
  };
  const feed = context.offline
    ? feedFromCopy(context.offline, { order, size, isOptimistic: optimistic }, sink)
    : (context.remote?.observe(ports.query, size, sink) ?? feedFromRing(ports, sink, show));
  const stop = untilLeft(store, () => {
    isOver = true;
    view?.close();
    feed.stop();
  });
  const cancel = onAbort(signal, stop);
  return () => {
    cancel();
    stop();
  };
}

/** `show` gets derived rows. Unlike a reading, they need not include this tab's last commits. */
function feedFromRing(
  { context, range, read, derive }: QueryObserverPorts,
  sink: RowSink,
  show: (page: RowPage) => void,
): RowFeed {
  let tell: (page: RowPage) => void = () => {};
  const live = new LiveRows<RowPage>(context.layout.store, {
    schema: context.layout.name,
    range,
    read: (onRun, onBacklog) => {
      tell = sink.beginReading();
      return read(onRun, onBacklog);
    },
    derive,
    tell: (page, isRead) => (isRead ? tell(page) : show(page)),
    onError: error => sink.onError(error),
  });
  return { refresh: () => void live.refresh(), stop: live.start() };
}

function feedFromCopy(offline: UseOffline, query: ObserveRequest, sink: RowSink): RowFeed {
  let feed: RowFeed | undefined;
  let isOver = false;
  offline(rows => {
    if (!isOver) feed = rows.observe(query, sink);
  }).catch((error: unknown) => sink.onError(error));
  return {
    refresh: () => feed?.refresh(),
    stop() {
      isOver = true;
      feed?.stop();
    },
  };
}
