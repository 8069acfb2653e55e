import { keepIdentity } from './keep-identity.ts';
import type { Query } from './query.ts';

/** What is known of the rows of a query. Another object whenever that changes. */
export interface RowsState<Row> {
  /** The newest ones; none before the first have been read. */
  readonly rows: readonly Row[];
  readonly isLoading: boolean;
  /** Whether there are rows after these, which a larger size would show. */
  readonly hasMore: boolean;
  /** Why the rows cannot be read at the moment; those of before are still there. */
  readonly error: unknown;
}

/** The rows of a query for a view: read while there is a listener, and remembered in between. */
export class RowsSource<Row> {
  readonly #query: Query<Row>;
  readonly #size: number | undefined;
  #state: RowsState<Row> = { rows: [], isLoading: true, hasMore: false, error: null };

  /** If `former` is for the same query with another size, its rows are shown until the new ones are read. */
  constructor(query: Query<Row>, size?: number, former?: RowsSource<Row> | null) {
    if (former && former.#query.isSameAs(query)) {
      const { rows, hasMore } = former.state;
      const isCut = size !== undefined && size < rows.length;
      this.#state = {
        rows: isCut ? rows.slice(0, size) : rows,
        isLoading: true,
        hasMore: hasMore || isCut,
        error: null,
      };
    }
    this.#query = query;
    this.#size = size;
  }

  get state(): RowsState<Row> {
    return this.#state;
  }

  /** Whether it is for these rows: views make the same query again each time they are drawn. */
  isFor(query: Query<Row>, size?: number): boolean {
    return size === this.#size && this.#query.isSameAs(query);
  }

  /** Calls the listener whenever `state` is another one. Returns what stops it. */
  listen(listener: () => void): () => void {
    const change = (state: RowsState<Row>): void => {
      this.#state = state;
      listener();
    };
    const onError = (error: unknown): void => change({ ...this.#state, isLoading: false, error });
    const size = this.#size === undefined ? {} : { size: this.#size };
    try {
      return this.#query.observe(
        (found, { hasMore }) => {
          const rows = keepIdentity(this.#state.rows, found, this.#query.key);
          change({ rows, isLoading: false, hasMore, error: null });
        },
        { ...size, onError, watchHasMore: true },
      );
    } catch (error) {
      onError(error); // No index serves the query: a view shows that as other errors.
      return () => {};
    }
  }
}
