import { lastSteps } from '../api/data/last-steps.ts';
import type { Transaction } from '../index.ts';

/** Lets a call that returns at once finish its writes later. The commit waits for the step, and fails with it. */
export function beforeCommit(tx: Transaction, step: () => Promise<void>): void {
  lastSteps.set(tx, [...(lastSteps.get(tx) ?? []), step]);
}
