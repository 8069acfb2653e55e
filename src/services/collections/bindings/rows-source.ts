import { Handle } from '../../../kit/closing.ts';
import { codeOf, type ViewError } from '../../../kit/errors.ts';
import { CollectionError } from '../model/errors.ts';
import type { RowId } from '../model/index-entry.ts';
import { keepIdentity } from '../live/keep-identity.ts';
import type { ViewOptions } from '../live/observe-query.ts';
import { peeks } from '../live/rows-in-memory.ts';
import type { Query } from '../query.ts';
import type { LocalFirstOptions } from '../support/query-types.ts';

/** Options of `RowsSource`, `RowsController` and `useRows`. */
export interface RowsOptions extends LocalFirstOptions {
  /**
   * The maximum number of rows, 1 to 10,000. By default the list has all rows. If they are more than 10,000, it keeps the
   * first ones, sets `hasMore`, and has the error `too-large`.
   */
  readonly size?: number | undefined;
}

/** An immutable snapshot of a query's rows and loading state. */
export interface RowsState<Row> {
  /** The latest rows; empty before the first read. */
  readonly rows: readonly Row[];
  /** True until the first read has succeeded or failed. */
  readonly isLoading: boolean;
  /** Whether the query has further rows behind these. */
  readonly hasMore: boolean;
  /** The keys of the rows that show a write which is not committed yet. */
  readonly pending: ReadonlySet<RowId>;
  /** Whether the rows are the last known ones, and may be out of date: see `localFirst` and `offline`. */
  readonly isLocal: boolean;
  /** The error of the last read, or null. `rows` keeps its previous value, unless the code is `denied` or `forgotten`. */
  readonly error: ViewError | null;
}

/**
 * Adapts a query to any view library. It observes the query while it has a listener, and keeps the last rows. They
 * include this tab's pending writes.
 */
export class RowsSource<Row> extends Handle {
  /** The state before the first read. */
  static readonly LOADING: RowsState<never> = {
    rows: [],
    isLoading: true,
    hasMore: false,
    pending: new Set(),
    isLocal: false,
    error: null,
  };

  readonly #query: Query<Row>;
  readonly #size: number | undefined;
  readonly #localFirst: boolean;
  #state: RowsState<Row> = RowsSource.LOADING;

  /**
   * A number as `options` is the size. If `former` is for the same query with another size, its rows are shown until the
   * new ones are read. Otherwise it begins with the rows that an offline copy or another view has in memory.
   */
  constructor(query: Query<Row>, options?: number | RowsOptions, former?: RowsSource<Row> | null) {
    super();
    const { size, localFirst = false } = optionsOf(options);
    if (former && former.#query.isSameAs(query)) {
      const { rows, hasMore } = former.state;
      const isCut = size !== undefined && size < rows.length;
      this.#state = {
        ...former.state,
        rows: isCut ? rows.slice(0, size) : rows,
        isLoading: true,
        hasMore: hasMore || isCut,
        error: null,
      };
    } else {
      const page = peeks.get(query)?.(size);
      if (page) {
        const { rows, end, pending = new Set(), isLocal = false } = page;
        this.#state = {
          rows: rows as readonly Row[],
          isLoading: false,
          hasMore: end !== null,
          pending,
          isLocal,
          error: null,
        };
      }
    }
    this.#query = query;
    this.#size = size;
    this.#localFirst = localFirst;
  }

  /** The current snapshot. Each change creates a new object. */
  get state(): RowsState<Row> {
    return this.#state;
  }

  /** Whether this source has an equal query and equal options, so that a view can reuse it. */
  isFor(query: Query<Row>, options?: number | RowsOptions): boolean {
    const { size, localFirst = false } = optionsOf(options);
    return size === this.#size && localFirst === this.#localFirst && this.#query.isSameAs(query);
  }

  /** Calls back with `state`: at once, and when it changes. Returns an unsubscribe function. */
  observe(observer: (state: RowsState<Row>) => void): () => void {
    observer(this.#state);
    return this.listen(() => observer(this.#state));
  }

  /** Like `observe`, but without the first call and without an argument. */
  listen(listener: () => void): () => void {
    const change = (state: RowsState<Row>): void => {
      this.#state = state;
      listener();
    };
    let cutError: ViewError | null = null;
    const onError = (error: unknown): void => {
      if (error instanceof CollectionError && error.code === 'too-large') cutError = error;
      const isLost = codeOf(error) === 'denied' || codeOf(error) === 'forgotten';
      const kept = isLost ? RowsSource.LOADING : this.#state;
      change({ ...kept, isLoading: false, error: error as ViewError });
    };
    const size = this.#size === undefined ? {} : { size: this.#size };
    // Confirmed rows may be shown already, as after a change of `size`. The copy could take them back in time.
    const localFirst = this.#localFirst && (this.#state.isLocal || this.#state.rows.length === 0);
    const firstPage = this.#state.isLoading ? undefined : peeks.get(this.#query)?.(this.#size);
    const options: ViewOptions = {
      ...size,
      localFirst,
      onError,
      onLogout: onError,
      watchHasMore: true,
      optimistic: true,
      firstPage,
    };
    try {
      return this.#query.observe((found, { hasMore, pending, isLocal }) => {
        const rows = keepIdentity(this.#state.rows, found, this.#query.key);
        // That error is reported once, and holds for as long as rows are left out.
        const isCut = hasMore && rows.length !== this.#size;
        change({
          rows,
          isLoading: false,
          hasMore,
          pending,
          isLocal,
          error: isCut ? cutError : null,
        });
      }, options);
    } catch (error) {
      onError(error); // No index serves the query: a view shows that as other errors.
      return () => {};
    }
  }
}

function optionsOf(options: number | RowsOptions | undefined): RowsOptions {
  return typeof options === 'object' && options !== null ? options : { size: options };
}
