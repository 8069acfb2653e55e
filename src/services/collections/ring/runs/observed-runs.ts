import type { Value } from '../../../../index.ts';
import { isWithin } from './run-directory.ts';
import { asBounds, BOUNDS } from './run-upkeep.ts';
import { compareKeys, KEY_END } from '../../model/sort-key.ts';
import type { MapEntry, MapRange } from './sorted-map.ts';
import type { PartitionStore, StoreChange } from '../../support/store.ts';

/** A part of a run. */
export interface ObservedPart {
  readonly run: string;
  readonly from: string;
  readonly to: string;
}

interface ObservedRun {
  readonly listeners: Set<(changes: readonly StoreChange[]) => void>;
  /** The run's content as it was last reported; without the entries whose values the store does not report. */
  readonly content: Map<string, Value>;
  readonly stop: () => void;
}

/** By the names of their partitions. */
const observed = new WeakMap<PartitionStore, Map<string, ObservedRun>>();

/**
 * Calls the listener soon, and whenever something changes in this part of a run, or the run is split or dropped. All
 * queries of a tab share one observation of each run: a page may have a query in each of its components, and a peer
 * observes no more than 1,024 keys. Returns what stops it.
 *
 * `isPlain`: one whole commit has changed entries only, and `observedEntries` has their new values.
 */
export function observePart(
  store: PartitionStore,
  { run, from, to }: ObservedPart,
  onChange: (isPlain: boolean) => void,
): () => void {
  const listener = (changes: readonly StoreChange[]): void => {
    // What is above all entries, as its bounds are, concerns the whole run.
    const isInside = ({ sortKey }: StoreChange): boolean =>
      compareKeys(sortKey, KEY_END) >= 0 ||
      (compareKeys(sortKey, from) >= 0 && compareKeys(sortKey, to) < 0);
    if (changes.some(isInside)) onChange(changes.every(isPlain));
  };
  const runs = observed.get(store) ?? new Map<string, ObservedRun>();
  observed.set(store, runs);
  const known = runs.get(run);
  const shared = known ?? observeRun(store, run);
  runs.set(run, shared);
  shared.listeners.add(listener);
  if (known) onChange(false); // What a new observation begins with was told before.
  return () => {
    if (!shared.listeners.delete(listener) || shared.listeners.size > 0) return;
    runs.delete(run);
    shared.stop();
  };
}

function observeRun(store: PartitionStore, run: string): ObservedRun {
  const listeners: ObservedRun['listeners'] = new Set();
  const content: ObservedRun['content'] = new Map();
  const stop = store.partition(run).observe({}, changes => {
    for (const { sortKey, value, isGap } of changes) {
      if (value === undefined || isGap === undefined) content.delete(sortKey);
      else content.set(sortKey, value);
    }
    for (const listener of listeners) listener(changes);
  });
  return { listeners, content, stop };
}

function isPlain({ sortKey, isGap }: StoreChange): boolean {
  return isGap === false && compareKeys(sortKey, KEY_END) < 0;
}

/**
 * The first entries of a range, as the observations of these runs have reported them, and the number of runs that they
 * span. Null if the range continues in another run. All queries share the values, so they must not be changed.
 */
export function observedEntries(
  store: PartitionStore,
  names: Iterable<string>,
  { from, to, reverse = false, limit }: MapRange,
): { readonly entries: readonly MapEntry[]; readonly runCount: number } | null {
  const runs = [...names].flatMap(name => {
    const content = observed.get(store)?.get(name)?.content;
    const bounds = asBounds(content?.get(BOUNDS));
    return content && bounds ? [{ content, bounds }] : [];
  });
  const parts: MapEntry[][] = [];
  let count = 0;
  for (let rest = { low: from, high: to }; count < limit && compareKeys(rest.low, rest.high) < 0;) {
    const start = reverse ? rest.high : rest.low;
    const run = runs.find(({ bounds }) => isWithin(start, bounds, reverse));
    if (!run) return null;
    const { content, bounds } = run;
    const part = [...content].filter(([key]) => isWithin(key, rest) && isWithin(key, bounds));
    parts.push(part.sort(([a], [b]) => compareKeys(a, b) * (reverse ? -1 : 1)));
    count += part.length;
    rest = reverse ? { ...rest, high: bounds.low } : { ...rest, low: bounds.high };
  }
  return { entries: parts.flat().slice(0, limit), runCount: parts.length };
}
