import { codeOf } from '../../../kit/errors.ts';
import { guarded } from '../../../kit/listeners.ts';
import { logoutOf, onLogout } from '../../../kit/logout.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { isSameValue } from '../../../kit/same-value.ts';
import { guardObserver } from '../../../kit/transactions.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { copyOf } from '../local/offline/copy/local-rows.ts';
import { remoteOf } from '../local/remote.ts';
import { CollectionError } from '../model/errors.ts';
import type { RowId, StoredRow } from '../model/index-entry.ts';
import type { RowPage } from '../model/queries/row-order.ts';
import type { Outcome, RowContext, Rows } from '../support/backend.ts';
import { LIST_SIZE_MAX, readListSize, rowOrderOf } from '../support/query-steps.ts';
import type { ObserveRowsOptions, QueryOptions, RowsDetails } from '../support/query-types.ts';
import { asRing, untilLeft } from '../support/store.ts';
import { LiveReads } from './live-reads.ts';
import { shareRows } from './rows-in-memory.ts';

const NONE: ReadonlySet<RowId> = new Set();

/** A collection and its rows. */
export interface ObservedRows {
  readonly context: RowContext;
  readonly isOffline: boolean;
  /** An offline collection also tells whether the caller is part of a transaction's function. */
  readonly use: <T>(work: (rows: Rows, isInside?: boolean) => T | Promise<T>) => Promise<T>;
}

export type QueryObserver = (rows: readonly StoredRow[], details: RowsDetails) => void;

/** Not part of the API. */
export type ViewOptions = ObserveRowsOptions & {
  /** A view that has drawn this page needs writes drawn on it before the first reading ends. */
  readonly firstPage?: RowPage | undefined;
  /** Called instead of the observer after `Tabring.forget`. An empty list would tell other observers that rows were deleted. */
  readonly onLogout?: (error: Error) => void;
};

/** Implements `Query.observe` on the engine of live functions, with one read. */
export function observeQuery(
  { context, isOffline, use }: ObservedRows,
  query: QueryOptions,
  observer: QueryObserver,
  { optimistic = isOffline, watchHasMore = false, localFirst = false, ...options }: ViewOptions,
): () => void {
  const { environment, store } = context;
  const { signal } = options;
  const size = readListSize(options.size);
  rowOrderOf(context, query); // Throws if no index serves the query.
  if (signal?.aborted) return () => {};

  // Neither a writer nor another view must see an error of the observer.
  const isActive = (): boolean => reads.listeners.size > 0;
  const tell = guardObserver(context, guarded(environment, observer), isActive);
  const onError = options.onError ?? (error => environment.reportError(error));
  const fail = guardObserver(context, guarded(environment, onError), isActive);

  const ring = asRing(store);
  const stopLogout = options.onLogout && onLogout(ring, guarded(environment, options.onLogout));
  if (stopLogout && logoutOf(ring)) return stopLogout;

  const reads = new LiveReads(store, {
    localFirst,
    isOptimistic: optimistic,
    usesCopies: isOffline,
  });
  const read = reads.add({ context, query, window: { size }, isObserved: true });
  if (options.firstPage) reads.suggest(read, options.firstPage);
  let known: Outcome | undefined;
  let knownError: unknown;
  let told: unknown;
  let hasReportedCut = false;
  const copies = new WeakMap<StoredRow, StoredRow>();
  const stopListening = reads.listeners.add(() => {
    const outcome = reads.snapshot.get(read);
    const error = outcome && 'error' in outcome ? outcome.error : (reads.failure ?? undefined);
    const isNews = outcome !== known || !error;
    const isNewError = error && error !== knownError;
    known = outcome;
    knownError = error;
    if (outcome && 'page' in outcome && isNews) {
      const { rows, end, pending = NONE, isLocal = false, isCut = false } = outcome.page;
      const news = [rows, watchHasMore && end !== null, [...pending], isLocal];
      const isTold = isSameValue(news, told);
      told = news;
      const isTooLarge = isCut || (end !== null && options.size === undefined);
      const isNewCut = isTooLarge && !hasReportedCut;
      hasReportedCut ||= isTooLarge;
      if (!isTold || isNewCut) {
        tell(ownCopies(rows, copies), { hasMore: end !== null, pending, isLocal });
      }
      if (isNewCut && isActive()) fail(tooLarge(context, outcome.page));
    }
    if (!isNewError) return;
    // A view shows the error until it is told rows again, and an observer hears when the rows are allowed again.
    if (optimistic || codeOf(error) === 'denied') told = undefined;
    fail(error);
  });
  const shown = (): RowPage | undefined => {
    const outcome = reads.snapshot.get(read);
    const page = outcome && 'page' in outcome && reads.failure === null ? outcome.page : undefined;
    // A view without `localFirst` must not begin with the last known rows of a replica.
    return localFirst && page?.isLocal ? undefined : page;
  };
  const stopSharing = optimistic ? shareRows(read, shown) : undefined;
  const stop = untilLeft(store, () => {
    stopSharing?.();
    stopListening();
    reads.stop();
  });
  // This also opens the copy again after `close`.
  (isOffline ? use(rows => rows.savedPage?.(query, size, optimistic)) : undefined)?.then(
    page => {
      if (page) reads.suggest(read, page);
    },
    (error: unknown) => {
      if (isActive()) fail(error);
    },
  );
  // Later, because it may have fired, and the caller is not ready for a call yet.
  const stopClearing = onAbort(remoteOf(store)?.forgotten, () => {
    reads.stop();
    inMicrotask(() => {
      if (isActive()) tell([], { hasMore: false, pending: NONE, isLocal: false });
    });
  });
  const end = (): void => {
    stopLogout?.();
    stopClearing();
    stop();
  };
  const cancel = onAbort(signal, end);
  return () => {
    cancel();
    end();
  };
}

/**
 * The application may change its rows, and all queries share theirs. So it gets copies. An unchanged row keeps its copy,
 * unless the application has changed that.
 */
function ownCopies(rows: readonly StoredRow[], copies: WeakMap<StoredRow, StoredRow>): StoredRow[] {
  return rows.map(row => {
    const known = copies.get(row);
    if (known && isSameValue(known, row)) return known;

    const copy = copyOf(row);
    copies.set(row, copy);
    return copy;
  });
}

function tooLarge({ name }: RowContext, { rows, isCut }: RowPage): CollectionError {
  const reason = isCut ? 'its gateway sends no more' : 'a list holds no more';
  const shown = `an observed list of ${name} shows only its first ${rows.length} rows`;
  const text = `${shown}, because ${reason}: narrow the query, or pass a smaller size`;
  const limit = isCut ? undefined : { name: 'list-rows', max: LIST_SIZE_MAX };
  return new CollectionError('too-large', text, { limit });
}
