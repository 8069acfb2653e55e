import { codeOf } from '../../../../kit/errors.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import { hashOf } from '../../model/values/hash-value.ts';
import { inParts } from '../writes/in-parts.ts';
import { asBase, baseKey, entryPrefix, listKey, listOf, type Base } from './run-journal.ts';
import type { JournaledRun } from '../../support/run-bounds.ts';
import { behindAll } from '../../model/sort-key.ts';
import type { SortedMap } from './sorted-map.ts';
import {
  BACKGROUND,
  entriesOf,
  pagesOf,
  type PartitionStore,
  type StoreTransaction,
} from '../../support/store.ts';
import { sizeOf } from '../../model/values/value-size.ts';

/** An entry takes up to four keys of a transaction, and its row may be written twice. */
const ENTRIES_AT_ONCE = 50;
const BYTES_AT_ONCE = 2 ** 19;

/** The journaled runs of networks that have been merged into this one. `latest` is the lineage that was merged last. */
export async function mergedRuns(
  store: PartitionStore,
  map: SortedMap,
  latest: string,
): Promise<JournaledRun[]> {
  const runs: JournaledRun[] = [];
  const isMerged = new Map([[latest, true]]);
  try {
    for (const [, value] of await entriesOf(store.partition(listOf(map.name)), {})) {
      const run = value as JournaledRun;
      if (!store.lineage || run.lineage === store.lineage.id) continue;
      isMerged.set(
        run.lineage,
        isMerged.get(run.lineage) ?? (await store.lineage.hasMerged(run.lineage)),
      );
      if (isMerged.get(run.lineage)) runs.push(run);
    }
  } catch (error) {
    // A continuing network may lack these slots. The journals then wait for its own merge.
    if (codeOf(error) !== 'no-majority' || !store.lineage?.isContinuation) throw error;
  }
  return runs;
}

/** Applies the journal of a run to the rows that have left the run, and deletes it. Indexes are not updated. */
export async function replayJournal(
  store: PartitionStore,
  map: SortedMap,
  journaled: JournaledRun,
): Promise<void> {
  const { lineage, run } = journaled;
  const base = asBase(await store.partition(run).get(baseKey(lineage)));
  const prefix = entryPrefix(lineage);
  const range = { from: prefix, to: behindAll(prefix), limit: ENTRIES_AT_ONCE };
  for await (const entries of pagesOf(store.partition(run), range)) {
    const sized = entries.map(([entry, row]) => ({ entry, byteCount: sizeOf(row) }));
    for (const part of inParts(sized, { countMax: ENTRIES_AT_ONCE, bytesMax: BYTES_AT_ONCE })) {
      await asUpkeep(store).transaction(async tx => {
        const replay = { map, run, prefix, base };
        await Promise.all(part.map(({ entry }) => replayEntry(tx, replay, entry)));
      }, BACKGROUND);
    }
  }
  await asUpkeep(store).transaction(async tx => {
    tx.partition(run).delete(baseKey(lineage));
    tx.partition(listOf(map.name)).delete(listKey(journaled));
  });
}

interface Replay {
  readonly map: SortedMap;
  readonly run: string;
  readonly prefix: string;
  readonly base: Base;
}

async function replayEntry(tx: StoreTransaction, replay: Replay, entry: string): Promise<void> {
  const { map, run, prefix, base } = replay;
  const key = entry.slice(prefix.length);
  const [row, place] = await Promise.all([tx.partition(run).get(entry), map.locate(tx, key)]);
  if (row === undefined) return; // Another tab was faster.
  tx.partition(run).delete(entry);
  if (place.name === run) return; // The row has not moved, so the ring has merged it.
  // If both sides have changed the row, the change of the network that stays is kept, as for any key.
  if (place.value === undefined || hashOf(place.value) !== base.get(hashOf(key))) return;
  (await map.journal?.prepare(tx, place, key, row ?? undefined))?.();
  if (row === null) place.run.delete(key);
  else place.run.put(key, row);
}
