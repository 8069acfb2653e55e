import type { Transaction } from './transaction-types.ts';

/** What services do in a run of a transaction after its function has returned, and before it commits. */
export const lastSteps: WeakMap<Transaction, (() => Promise<void>)[]> = new WeakMap();
