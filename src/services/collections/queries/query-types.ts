import type { RowId } from '../indexes/index-entry.ts';
import type { StoreCallOptions } from '../store.ts';

/** Options of the calls that read rows. */
export interface ReadOptions extends StoreCallOptions {
  /** Includes this tab's writes that are not committed yet, and the actions in the outbox. Default false. */
  readonly optimistic?: boolean;
}

/** Options of `Query.page`. */
export interface PageOptions extends ReadOptions {
  /** The maximum number of rows, 1 to 1,000. Default 50. */
  readonly size?: number;
  /** The `end` of the previous page. Omit it for the first page; null gives an empty page. */
  readonly after?: string | null;
}

/** One page of a query's rows. */
export interface Page<Row> {
  /** The rows, in the order of the query. */
  readonly rows: readonly Row[];
  /** The cursor to pass as `after` for the next page; null on the last page. */
  readonly end: string | null;
  /** Set if the rows are the last known ones of an offline collection, and may be out of date. */
  readonly isLocal?: true;
}

/** Options of `Query.observe`. */
export interface ObserveRowsOptions extends Pick<ReadOptions, 'optimistic'> {
  /** The maximum number of rows, 1 to 1,000. Default 50. */
  readonly size?: number;
  /** Also calls back when only `hasMore` has changed. Default false. */
  readonly watchHasMore?: boolean;
  /** Unsubscribes when it fires. */
  readonly signal?: AbortSignal;
  /** Called when a read fails. The read is retried unless the error is permanent. Default: the collection's. */
  readonly onError?: (error: unknown) => void;
}

/** What `Query.observe` reports beside the rows. */
export interface RowsDetails {
  /** Whether a larger `size` would return more rows. */
  readonly hasMore: boolean;
  /** With `optimistic`: the keys of the rows that show a write which is not committed yet. */
  readonly pending: ReadonlySet<RowId>;
  /** Whether the rows are the last known ones of an offline collection, and may be out of date. */
  readonly isLocal: boolean;
}
