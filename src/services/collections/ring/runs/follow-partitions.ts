import { onAbort, sleep } from '../../../../kit/waiting.ts';
import { environmentOf, isFinal } from '../../support/environment.ts';
import type { PartitionStore } from '../../support/store.ts';
import { observeRun } from './observed-runs.ts';

const RETRY_MS = 1_000;

export interface Follower {
  /** Reads, and returns the names of the partitions that it has read. */
  read(): Promise<readonly string[]>;
  onError(error: unknown): void;
}

/** Calls `read` now, and again after each change of its partitions. Returns a function that stops it. */
export function followPartitions(store: PartitionStore, { read, onError }: Follower): () => void {
  const followed = new Set<string>();
  const lifetime = new AbortController();
  const { signal } = lifetime;
  let isStale = false;
  let isReading = false;
  const refresh = async (): Promise<void> => {
    isStale = true;
    if (isReading) return;
    for (isReading = true; isStale && !signal.aborted;) {
      isStale = false;
      try {
        for (const name of await read()) {
          if (followed.has(name) || signal.aborted) continue;
          onAbort(signal, observeRun(store, name, () => void refresh()).stop);
          followed.add(name);
          isStale = true; // It may have changed before the observation began.
        }
      } catch (error) {
        onError(error);
        if (isFinal(error)) lifetime.abort();
        isStale = true;
        await sleep(environmentOf(store), RETRY_MS, signal);
      }
    }
    isReading = false;
  };
  void refresh();
  return () => lifetime.abort();
}
