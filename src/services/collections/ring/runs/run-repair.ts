import { asService } from '../../../../kit/transactions.ts';
import { directoryValue, readDirectoryEntry } from './run-directory.ts';
import { asBounds, BOUNDS, type JournaledRun } from './run-upkeep.ts';
import { behind, KEY_END, KEY_START } from '../../model/sort-key.ts';
import type { SortedMap } from './sorted-map.ts';
import {
  BACKGROUND,
  entriesOf,
  pagesOf,
  type PartitionStore,
  type StoreTransaction,
} from '../../support/store.ts';

/**
 * Makes each run of a map end where the next one begins, and moves entries that are outside the bounds of their run.
 * Both go wrong when one of two networks has split a run, and the other has written to it or split it elsewhere.
 */
export async function repairRuns(
  store: PartitionStore,
  map: SortedMap,
  journaled: readonly JournaledRun[] = [],
): Promise<void> {
  const listed = await entriesOf(store.partition(map.name), {});
  const runs = listed.map(entry => readDirectoryEntry(...entry));
  for (const { low } of runs) {
    await asService(store).transaction(tx => repairBounds(tx, map.name, low), BACKGROUND);
  }
  const names = new Set(runs.map(({ name }) => name));
  const lineages = new Set(journaled.map(({ lineage }) => lineage));
  for (const name of new Set([...names, ...journaled.map(({ run }) => run)])) {
    const run = store.partition(name);
    const bounds = asBounds(await run.get(BOUNDS));
    // The directory lacks a run if the other network has dropped it, or has put a run of its own in its place.
    const isOrphan = !names.has(name);
    // Without bounds, no tab that still has the run in its cache will use it.
    if (isOrphan && bounds) {
      await asService(store).transaction(async tx => tx.partition(name).delete(BOUNDS));
    }
    const from = isOrphan ? KEY_START : (bounds?.high ?? KEY_END);
    if (from === KEY_END) continue;
    const isCopy =
      isOrphan || (bounds?.origin !== undefined && lineages.has(bounds.origin.lineage));
    for await (const strays of pagesOf(run, { from, to: KEY_END, ...BACKGROUND })) {
      for (const [key] of strays) {
        await asService(store).transaction(
          tx => moveStray(tx, map, { name, isCopy }, key),
          BACKGROUND,
        );
      }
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

/**
 * A stray replaces the copy that the other network's split has made, because it may have been changed since. The
 * exception is a stray in a run that the continuing network has split off (`isCopy`): its changes are in the journal.
 */
async function moveStray(
  tx: StoreTransaction,
  map: SortedMap,
  from: { readonly name: string; readonly isCopy: boolean },
  key: string,
): Promise<void> {
  const [stray, place] = await Promise.all([tx.partition(from.name).get(key), map.locate(tx, key)]);
  if (stray === undefined || place.name === from.name) return;
  tx.partition(from.name).delete(key);
  if (place.value === undefined || !from.isCopy) place.run.put(key, stray);
}
