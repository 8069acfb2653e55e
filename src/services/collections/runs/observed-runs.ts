import { compareKeys, KEY_END } from './sort-key.ts';
import type { PartitionStore, StoreChange } from '../store.ts';

/** A part of a run. */
export interface ObservedPart {
  readonly run: string;
  readonly from: string;
  readonly to: string;
}

interface ObservedRun {
  readonly listeners: Set<(changes: readonly StoreChange[]) => void>;
  readonly stop: () => void;
}

/** By the names of their partitions. */
const observed = new WeakMap<PartitionStore, Map<string, ObservedRun>>();

/**
 * Calls the listener soon, and whenever something changes in this part of a run, or the run is split or dropped. All
 * queries of a tab share one observation of each run: a page may have a query in each of its components, and a peer
 * observes no more than 1,024 keys. Returns what stops it.
 */
export function observePart(
  store: PartitionStore,
  { run, from, to }: ObservedPart,
  onChange: () => void,
): () => void {
  const listener = (changes: readonly StoreChange[]): void => {
    // What is above all entries, as its bounds are, concerns the whole run.
    const isInside = ({ sortKey }: StoreChange): boolean =>
      compareKeys(sortKey, KEY_END) >= 0 ||
      (compareKeys(sortKey, from) >= 0 && compareKeys(sortKey, to) < 0);
    if (changes.some(isInside)) onChange();
  };
  const runs = observed.get(store) ?? new Map<string, ObservedRun>();
  observed.set(store, runs);
  const known = runs.get(run);
  const shared = known ?? observeRun(store, run);
  runs.set(run, shared);
  shared.listeners.add(listener);
  if (known) onChange(); // What a new observation begins with was told before.
  return () => {
    if (!shared.listeners.delete(listener) || shared.listeners.size > 0) return;
    runs.delete(run);
    shared.stop();
  };
}

function observeRun(store: PartitionStore, run: string): ObservedRun {
  const listeners: ObservedRun['listeners'] = new Set();
  const stop = store.partition(run).observe({}, changes => {
    for (const listener of listeners) listener(changes);
  });
  return { listeners, stop };
}
