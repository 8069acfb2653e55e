import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import type { Transaction, TransactionAttempt } from './transaction-types.ts';

/** What services do in a run of a transaction after its function has returned, and before it commits. */
export const lastSteps: WeakMap<Transaction, (() => Promise<void>)[]> = new WeakMap();

/** The transactions that a ring has passed to functions. Only their steps are run. */
export const runs: WeakSet<Transaction> = new WeakSet();

/** Starts the timeout of a transaction again. */
export const renewals: WeakMap<Transaction, () => void> = new WeakMap();

/** The version that an attempt has committed for a row, as observers report it. Undefined before the commit. */
export type CommittedVersion = (partition: string, sortKey: string) => number | undefined;

export const committedVersions: WeakMap<TransactionAttempt, CommittedVersion> = new WeakMap();

/** A run whose function has returned, and has written. */
export interface ReadyRun {
  readonly tx: Transaction;
  /** What it uses of the limits of a transaction. */
  readonly keyCount: number;
  readonly byteCount: number;
  /** Rejects when its call is aborted or times out. */
  readonly givenUp: Promise<never>;
  /** Starts the timeout of its call again. */
  readonly renew: () => void;
  /** Commits it with these further writes. Resolves to false after a conflict. It may be called again after a refusal. */
  commit(extra?: readonly CommitItem[]): Promise<boolean>;
}

/** Lets a service add writes to commits. Unlike those of a last step, they can be left out if the ring refuses them. */
export interface CommitHook {
  /** Whether it has writes for this run, which then cannot share its commit with others. */
  hasWrites(tx: Transaction): boolean;
  commit(run: ReadyRun): Promise<boolean>;
  /** A write outside a transaction was refused. Resolves to true if it should be tried again. */
  makeRoom(refusal: unknown): Promise<boolean>;
}

/** By the calls of a ring. */
export const commitHooks: WeakMap<object, CommitHook> = new WeakMap();
