import type { Storable, Value } from '../../core/kernel/value.ts';
import type { RangeOptions } from '../../core/replication/content/partition-page.ts';
import type { KeyVersion } from './key-version.ts';
import type { CallOptions } from '../options.ts';
import type { RangePage } from './range-page.ts';
import type { TransactionSet } from './sets.ts';

export interface TransactionOptions extends CallOptions {
  /**
   * Maximum number of times that the function runs when there are conflicts. Default 100, though the timeout usually
   * comes first. A first run that has read this tab's own replica is not counted; with 1 there is no such run.
   * A transaction with more failed attempts wins conflicts against one with fewer.
   */
  readonly attempts?: number;
}

/** One run of a transaction's function, with its commit. */
export interface TransactionAttempt {
  /** The number of earlier attempts, all of which have conflicted. */
  readonly conflictCount: number;
  /** Resolves when this attempt has committed, conflicted or failed. Never rejects. */
  readonly ended: Promise<void>;
}

/** Reads and writes within a transaction; passed to the transaction's function. */
export interface Transaction {
  /** This run of the function. Undefined in the optimistic run of an action, and in the methods of objects. */
  readonly attempt?: TransactionAttempt;
  /**
   * The value stored under a key, or undefined; includes this transaction's own writes. Rejects as `Tabring.get`
   * does. The type `T` is not checked.
   */
  get<T = Value>(key: string): Promise<NoInfer<T> | undefined>;
  get(key: string): Promise<Value | undefined>;
  /** Reads several keys in parallel, and returns their values in the same order. */
  getAll<T = Value>(keys: readonly string[]): Promise<(NoInfer<T> | undefined)[]>;
  getAll(keys: readonly string[]): Promise<(Value | undefined)[]>;
  /** Stores a value when the transaction commits. Throws TabringError `invalid-argument`. */
  put<T>(key: string, value: T & Storable<T>): void;
  put(key: string, value: Value): void;
  /** Removes a value when the transaction commits. */
  delete(key: string): void;
  /**
   * Makes the transaction depend on a key without reading it. It commits only if the key still has this version, and
   * otherwise rejects with `conflict` without another attempt. Throws TabringError `invalid-argument` if the version
   * belongs to another key.
   */
  assume(key: string, version: KeyVersion): void;
  /**
   * The set of this name; see `Tabring.set`. Concurrent changes to the set cause a conflict only if the
   * transaction has called `values`.
   */
  set<T = Value>(key: string): TransactionSet<NoInfer<T>>;
  set(key: string): TransactionSet;
  /**
   * The partition of this name; see `Tabring.partition`. Concurrent changes cause a conflict only if they are in a
   * row or range that the transaction has read.
   */
  partition<T = Value>(name: string): TransactionPartition<NoInfer<T>>;
  partition(name: string): TransactionPartition;
  /**
   * Throws `reason`, and makes the transaction reject without writing anything, even if its function catches that. Use it
   * in helper functions that fail halfway through related writes.
   */
  abort(reason: unknown): never;
}

/** A partition within a transaction. */
export interface TransactionPartition<T = Value> {
  /** The value stored under a sort key, or undefined; includes this transaction's own writes. */
  get(sortKey: string): Promise<T | undefined>;
  /** Whether a sort key has a value. If it has, only its deletion causes a conflict, and no other write does. */
  has(sortKey: string): Promise<boolean>;
  /** Reads a page of rows; includes this transaction's own writes and deletions. */
  range(range?: RangeOptions): Promise<RangePage<T>>;
  /** Stores a value when the transaction commits. Throws TabringError `invalid-argument`. */
  put(sortKey: string, value: T & Storable<T>): void;
  /** Removes a value when the transaction commits. */
  delete(sortKey: string): void;
  /**
   * Stores many new rows when the transaction commits. They count as one key, and cost far less than a `put` for each.
   * The transaction rejects with `conflict`, without another attempt, if one of them exists or the owners cannot take
   * them as a batch; `put` them then. Throws TabringError `invalid-argument`.
   */
  insertAll(rows: Iterable<readonly [sortKey: string, value: T & Storable<T>]>): void;
  /** Commits only if the row still has this version; see `Transaction.assume`. */
  assume(sortKey: string, version: KeyVersion): void;
}

/** The result of `Tabring.commit`. */
export interface Commit<T> {
  /** The return value of the transaction's function. */
  readonly result: T;
  /** The version of a key at the commit; undefined unless the transaction wrote, read or assumed that key. */
  versionOf(key: string): KeyVersion | undefined;
  /** The same for a row of a partition. Rows that were read only by `range` have none. */
  versionOf(partition: string, sortKey: string): KeyVersion | undefined;
}
