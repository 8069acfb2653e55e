import type { RowPage, RowWindow } from '../model/queries/row-order.ts';
import type { RowContext } from './backend.ts';
import type { QueryOptions } from './query-types.ts';

/** One read of a live function. Reads are compared by identity. */
export interface Read {
  readonly context: RowContext;
  readonly query: QueryOptions;
  readonly window: RowWindow;
}

/** Its rows are shared, and must not be changed. */
export type Outcome = { readonly page: RowPage } | { readonly error: unknown };

/** The outcomes of reads, as of one moment. */
export type Snapshot = ReadonlyMap<Read, Outcome>;

/** Follows the committed rows of reads in one store. It calls its `onStale` when `take` may have something new. */
export interface Watch {
  /**
   * Follows exactly these reads from now on, and returns a snapshot that is not older than the last one. With `isFresh`,
   * and at first, it has all commits before this call. Calls must not overlap.
   */
  take(reads: readonly Read[], isFresh: boolean): Promise<Snapshot>;
  stop(): void;
}
