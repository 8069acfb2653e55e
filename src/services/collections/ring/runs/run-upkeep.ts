import type { Value } from '../../../../index.ts';
import { randomHex } from '../../../../kit/bytes.ts';
import { asService } from '../../../../kit/transactions.ts';
import { environmentOf } from '../../support/environment.ts';
import { markBegun } from '../merges/without-copy.ts';
import { directoryValue, readDirectoryEntry, type RunEntry } from './run-directory.ts';
import { KEY_END, KEY_START } from '../../model/sort-key.ts';
import type { PartitionStore, StoreTransaction } from '../../support/store.ts';

/** Where a run keeps its bounds: above all of its entries. */
export const BOUNDS = '~';

/** Upkeep can wait: calls of the application cannot. */
export const UPKEEP_TIMEOUT_MS = 2_000;

/** The range and schema of a run. Every write to the run reads them in its transaction, and so notices a split. */
export interface Bounds {
  readonly low: string;
  readonly high: string;
  /** The schema by which rows are written here; 0 where there is none. */
  readonly schema: number;
  /**
   * The run's own name, by which a recovery lists it if its directory is lost. Stored: releases before 0.5.0 leave it
   * out.
   */
  readonly partition?: string;
  /** Set in a run that a continuing network has split off: the inherited run with its journal. See run-journal.ts. */
  readonly origin?: JournaledRun;
  /** Set when the run's rows are moved to another map. See foundings.ts. */
  readonly isRetired?: true;
  /** Set in the runs of a stand-in. See without-copy.ts. */
  readonly isStandIn?: true;
}

/** A run that a continuing network has written to. */
export type JournaledRun = { readonly lineage: string; readonly run: string };

export function asBounds(value: Value | undefined): Bounds | undefined {
  return value as Bounds | undefined;
}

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
