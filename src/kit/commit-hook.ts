import { encodeValue } from '../api/arguments.ts';
import { commitHooks, type CommitHook } from '../api/data/last-steps.ts';
import { clockSources } from '../api/platform/clock-source.ts';
import { storedKey } from '../core/replication/content/sort-key.ts';
import type { CommitItem } from '../core/transaction/transaction-contract.ts';
import type { Tabring, Value } from '../index.ts';

export type { CommitHook, ReadyRun } from '../api/data/last-steps.ts';
export { PARTITION_BYTES_MAX, PARTITION_ITEMS_MAX } from '../core/replication/content/sort-key.ts';
export { LARGE_ITEMS_MAX, LARGE_VALUE_BYTES_MAX } from '../core/replication/locks/plan.ts';
export type { CommitItem };

/** Passes each commit of this ring's transactions to the hook. Returns a function that removes it. */
export function setCommitHook(ring: Tabring, hook: CommitHook): () => void {
  const calls = clockSources.get(ring.environment)?.calls ?? {};
  commitHooks.set(calls, hook);
  return () => void commitHooks.delete(calls);
}

/** What `passFullVault` adds to a transaction. */
export function passingItem(): CommitItem {
  return { key: storedKey('tabring/upkeep', '-'), base: null, wasAbsent: false, value: null };
}

/** A write that depends on no read. Throws `invalid-argument` for a value that cannot be stored. */
export function blindPut(partition: string, sortKey: string, value: Value): CommitItem {
  const key = storedKey(partition, sortKey);
  return { key, base: null, wasAbsent: false, value: encodeValue(value) };
}
