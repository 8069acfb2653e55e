import { randomHex } from '../../../../kit/bytes.ts';
import { asService } from '../../../../kit/transactions.ts';
import { environmentOf } from '../../support/environment.ts';
import { markBegun } from '../merges/without-copy.ts';
import { asBounds, BOUNDS, type Bounds } from '../../support/run-bounds.ts';
import { directoryValue, readDirectoryEntry, type RunEntry } from './run-directory.ts';
import { KEY_END, KEY_START } from '../../model/sort-key.ts';
import type { PartitionStore, StoreTransaction } from '../../support/store.ts';

/** Upkeep can wait: calls of the application cannot. */
export const UPKEEP_TIMEOUT_MS = 2_000;

/** Random, so that two networks that meet do not have different runs of one name. */
export function newRunName(store: PartitionStore, directory: string): string {
  return `${directory}/${randomHex(environmentOf(store), 10)}`;
}

/** The first run of an empty map. */
export function createFirstRun(
  store: PartitionStore,
  tx: StoreTransaction,
  directory: string,
  fields: Pick<Bounds, 'schema' | 'isStandIn'>,
): void {
  const run: RunEntry = { name: newRunName(store, directory), low: KEY_START, high: KEY_END };
  tx.partition(run.name).put(BOUNDS, {
    low: run.low,
    high: run.high,
    ...fields,
    partition: run.name,
  });
  tx.partition(directory).put(run.low, directoryValue(run));
  for (const name of fields.isStandIn ? [directory, run.name] : []) markBegun(tx, name);
}

/**
 * Gives the range of an empty run to the one below it, so that what is filled at its end and emptied at its
 * beginning does not grow. Only empty ones: a reader that is past the lower run would miss rows that move into it.
 */
export async function dropIfEmpty(
  store: PartitionStore,
  directory: string,
  { name }: RunEntry,
): Promise<void> {
  const work = async (tx: StoreTransaction): Promise<void> => {
    const run = tx.partition(name);
    const bounds = asBounds(await run.get(BOUNDS));
    if (!bounds || bounds.low === KEY_START) return;
    const [{ entries }, below] = await Promise.all([
      run.range({ to: KEY_END, limit: 1 }),
      tx.partition(directory).range({ to: bounds.low, reverse: true, limit: 1 }),
    ]);
    const [entry] = below.entries;
    if (entries.length > 0 || !entry) return;
    const lower = readDirectoryEntry(...entry);
    const lowerBounds = asBounds(await tx.partition(lower.name).get(BOUNDS));
    if (!lowerBounds) return;
    run.delete(BOUNDS);
    tx.partition(directory).delete(bounds.low);
    tx.partition(lower.name).put(BOUNDS, { ...lowerBounds, high: bounds.high });
    tx.partition(directory).put(lower.low, directoryValue({ ...lower, high: bounds.high }));
  };
  await asService(store).transaction(work, { timeoutMs: UPKEEP_TIMEOUT_MS });
}
