import type { Transaction } from '../../../index.ts';
import type { CheckWish } from '../model/schema-revision.ts';
import type { RowContext } from './backend.ts';
import type { LiveTransaction } from './store.ts';

/** The first argument of a check. Pass it to `in` of a collection, or read keys with it. It cannot write. */
export interface CheckTransaction extends LiveTransaction, Pick<Transaction, 'get' | 'getAll'> {}

/** What a transaction has made of a row. */
export interface CheckedChange<Row> {
  /** The row before the transaction; undefined for a new one. */
  readonly before: Row | undefined;
  /** The row at its end; undefined for a deletion. */
  readonly after: Row | undefined;
}

/** Reads, and throws or returns false to refuse the change. It may run several times, so it must have no other effect. */
export type Check<Row> = (
  tx: CheckTransaction,
  change: CheckedChange<Row>,
) => void | boolean | Promise<void | boolean>;

export interface DeclaredCheck extends CheckWish {
  /** The collection that has declared it. Its validator gives the rows their form. */
  readonly context: RowContext;
  readonly run: Check<unknown> | null;
}

/** By their names. */
export type DeclaredChecks = ReadonlyMap<string, DeclaredCheck>;
