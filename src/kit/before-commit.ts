import { lastSteps, runs } from '../api/data/last-steps.ts';
import type { Transaction } from '../index.ts';

/** Lets a call that returns at once finish its writes later. The commit waits for the step, and fails with it. */
export function beforeCommit(tx: Transaction, step: () => Promise<void>): void {
  lastSteps.set(tx, [...(lastSteps.get(tx) ?? []), step]);
}

type StandIn = { readonly tx: Transaction; onWrite(): void };

const standIns = new WeakMap<object, StandIn>();

/** Declares an object that passes its calls on to a transaction. `onWrite` may throw. */
export function standFor(standIn: object, tx: Transaction, onWrite: () => void): void {
  standIns.set(standIn, { tx, onWrite });
}

/**
 * The transaction for a write in `beforeCommit`. A stand-in counts that write now. Null for an object whose steps
 * would never run.
 */
export function forLaterWrite(tx: Transaction): Transaction | null {
  const standIn = standIns.get(tx);
  standIn?.onWrite();
  if (standIn) return forLaterWrite(standIn.tx);
  return runs.has(tx) ? tx : null;
}
