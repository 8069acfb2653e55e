import { directoryValue, readDirectoryEntry, type RunEntry } from './run-directory.ts';
import { asBounds, BOUNDS } from './run-upkeep.ts';
import { behind, KEY_END } from './sort-key.ts';
import type { SortedMap } from './sorted-map.ts';
import { pagesOf, type PartitionStore, type StoreTransaction } from './store.ts';

/**
 * Makes each run of a map end where the next one begins, and moves entries that are outside the bounds of their run.
 * Both go wrong when one of two networks has split a run, and the other has written to it or split it elsewhere.
 */
export async function repairRuns(store: PartitionStore, map: SortedMap): Promise<void> {
  const runs: RunEntry[] = [];
  for await (const entries of pagesOf(store.partition(map.name), { limit: 1_000 })) {
    for (const entry of entries) runs.push(readDirectoryEntry(...entry));
  }
  for (const { low } of runs) await store.transaction(tx => repairBounds(tx, map.name, low));
  for (const { name } of runs) {
    const run = store.partition(name);
    const bounds = asBounds(await run.get(BOUNDS));
    if (!bounds || bounds.high === KEY_END) continue;
    for await (const strays of pagesOf(run, { from: bounds.high, to: KEY_END })) {
      for (const [key] of strays) await store.transaction(tx => moveStray(tx, map, name, key));
    }
  }
}

async function repairBounds(tx: StoreTransaction, name: string, low: string): Promise<void> {
  const directory = tx.partition(name);
  const value = await directory.get(low);
  if (value === undefined) return; // The run has been dropped since.
  const entry = readDirectoryEntry(low, value);
  const { entries } = await directory.range({ from: behind(low), limit: 1 });
  const high = entries[0]?.[0] ?? KEY_END;
  const run = tx.partition(entry.name);
  const bounds = asBounds(await run.get(BOUNDS));
  if (bounds?.high !== high) run.put(BOUNDS, { schema: 1, ...bounds, low, high });
  if (entry.high !== high) directory.put(low, directoryValue({ ...entry, high }));
}

/** The stray was written by the network that had not split the run, so it replaces the copy that the split made. */
async function moveStray(
  tx: StoreTransaction,
  map: SortedMap,
  from: string,
  key: string,
): Promise<void> {
  const value = await tx.partition(from).get(key);
  if (value === undefined) return;
  const { run } = await map.runOf(tx, key);
  tx.partition(from).delete(key);
  run.put(key, value);
}
