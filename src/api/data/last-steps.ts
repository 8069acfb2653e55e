import type { Transaction } from './transaction-types.ts';

/** What services do in a run of a transaction after its function has returned, and before it commits. */
export const lastSteps: WeakMap<Transaction, (() => Promise<void>)[]> = new WeakMap();

/** The transactions that a ring has passed to functions. Only their steps are run. */
export const runs: WeakSet<Transaction> = new WeakSet();
