import type { Environment } from '../../../index.ts';
import type { RowId } from '../model/index-entry.ts';
import type { RowPage, RowWindow } from '../model/queries/row-order.ts';
import type { DeclaredOn, IndexDeclaration } from '../model/schema-record.ts';
import type { RowValidator } from '../model/schema/row-validator.ts';
import type { StandardSchema } from '../model/schema/standard-schema.ts';
import type { StoredRow } from '../model/values/stored-row.ts';
import type { FileCall } from './attachments.ts';
import { environmentOf } from './environment.ts';
import type { QueryOptions, ReadOptions } from './query-types.ts';
import type { RowCopy, RowSource, SourcePorts } from './row-copy.ts';
import type { PartitionStore, StoreCallOptions, StoreTransaction } from './store.ts';
import type { WriteMode } from '../model/constraints/constraint.ts';

/* What the public classes need of the place where the rows are: the ring, a gateway, or an offline copy. */

/** Calls `work` once the code of the rows is loaded. Calls keep their order. */
export type Use<Target> = <T>(work: (target: Target) => T | Promise<T>) => Promise<T>;

/** A collection as this page declares it. */
export interface RowContext {
  readonly name: string;
  readonly store: PartitionStore;
  readonly environment: Environment;
  readonly rowSchema: StandardSchema;
  readonly validator: RowValidator;
  /** The field that is the key of the rows. */
  readonly key: string;
  /** The declared indexes, with their constraints. */
  readonly indexes: readonly IndexDeclaration[];
  readonly constraints: readonly DeclaredOn<RowContext>[];
  /** The fields that hold attachments. */
  readonly files: readonly string[];
  /** Whether an offline write may replace what its author has not seen. */
  readonly lastWriteWins?: boolean;
  readonly onMerge: unknown;
  readonly onConflict: unknown;
  /** Whether a gateway plans its queries and validates its rows again. */
  readonly isRemote: boolean;
  /** Uses the committed rows, without an offline copy. */
  readonly use: Use<Backend>;
  /** The rows of its copy may have changed. */
  onChange(): void;
}

/** The context of each `Collection` object. */
export const contexts = /* @__PURE__ */ new WeakMap<object, RowContext>();

/** The environment of a collection's store; the global one for any other value. */
export function environmentOfCollection(collection: unknown): Environment {
  return environmentOf(contexts.get(collection as object)?.store);
}

/** The reads and writes of one collection. */
export interface Rows {
  read(query: QueryOptions, window: RowWindow, options: ReadOptions): Promise<RowPage>;
  count(query: QueryOptions, options: ReadOptions): Promise<number>;
  write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown>;
  /** All rows as the application reads them, for searches and SQL. */
  copy(): RowCopy;
  /** The first rows of a query as the last visit has saved them; null unless they can stand in for an offline copy. */
  savedPage?(query: QueryOptions, size: number, isOptimistic: boolean): Promise<RowPage | null>;
  close(): void;
}

/** The committed rows of one collection: in the ring for a peer, and behind a gateway for a client. */
export interface Backend extends Rows {
  in(tx: StoreTransaction): TransactionRows;
  /** Follows reads of any collections of the store. `first` is one of them. */
  watch(onStale: () => void, first: Read): Watch | Promise<Watch>;
  /** Follows the rows as they are stored, with their versions and creation ids. */
  source(ports: SourcePorts): RowSource;
  /** Likewise for another collection of the same store, which this page need not declare. */
  otherSource(name: string, ports: SourcePorts): RowSource;
  file(call: FileCall): Promise<Blob>;
  /** Reads this browser's replica or standby copy; null if none has the collection. A client has no such copy. */
  lastKnown?(query: QueryOptions, window: RowWindow): Promise<RowPage | null>;
  /** Begins to observe the collection with the rows of the log that a new device has just verified. */
  observeLogged?(): void;
}

/** The rows of one collection in a transaction, or in an action's run on local rows. */
export interface TransactionRows {
  get(id: RowId): Promise<StoredRow | undefined>;
  /** The row as it is stored, with its creation ids. */
  stored(id: RowId): Promise<StoredRow | undefined>;
  /** `limit` is the number of rows to read from the index. */
  find(query: QueryOptions, window: RowWindow, limit: number): Promise<RowPage>;
  count(query: QueryOptions): Promise<number>;
  /** The keys of the matching rows that have pending writes. Only a live function draws such writes. */
  pending?(query: QueryOptions): Promise<ReadonlySet<RowId>>;
  /** Resolves to the row after the step, or for a deletion to whether there was a row. */
  apply(step: RowStep, mode?: WriteMode): Promise<unknown>;
}

/** A call that writes one row. */
export type RowCall =
  | { readonly type: 'insert'; readonly input: unknown }
  | { readonly type: 'put'; readonly input: unknown }
  | { readonly type: 'update'; readonly id: RowId; readonly update: unknown }
  | { readonly type: 'delete'; readonly id: RowId };

/** One call's change of a row. */
export interface RowStep {
  readonly id: RowId;
  /** The new row, if it is known before the old one is read. */
  readonly row?: StoredRow;
  /** Returns undefined to delete the row. */
  change(before: StoredRow | undefined): Promise<StoredRow | undefined>;
}

/** One read of a live function. Reads are compared by identity. */
export interface Read {
  readonly context: RowContext;
  readonly query: QueryOptions;
  readonly window: RowWindow;
  /** Set for the only read of an observed query. It needs no cursor: any `end` says that there are more rows. */
  readonly isObserved?: boolean;
  /** Set if its outcome must change when other rows are pending, as that of an observed query does. */
  readonly tellsPending?: boolean;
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
  /**
   * Follows these reads too, and returns their outcomes as of the last snapshot, at no cost for its other reads. Null if
   * that moment has passed, and only `take` can answer. Calls must not overlap with each other, or with `take`.
   */
  extend?(reads: readonly Read[]): Promise<Snapshot | null>;
  /** The outcome of any read as of the last snapshot. Only a watch that has all rows in memory offers it. */
  peek?(read: Read): Outcome;
  stop(): void;
}
