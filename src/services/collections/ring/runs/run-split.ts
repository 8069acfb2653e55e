import { countLeading } from '../../../../kit/sorted.ts';
import { asUpkeep } from '../../../../kit/transactions.ts';
import type { Value } from '../../../../index.ts';
import { sleep } from '../../../../kit/waiting.ts';
import { environmentOf } from '../../support/environment.ts';
import { directoryValue, isWithin, type RunEntry } from './run-directory.ts';
import type { RunJournal } from './run-journal.ts';
import { asBounds, BOUNDS, type JournaledRun } from '../../support/run-bounds.ts';
import { newRunName, UPKEEP_TIMEOUT_MS } from './run-upkeep.ts';
import { compareKeys, KEY_END } from '../../model/sort-key.ts';
import {
  entriesOf,
  leftSignal,
  type PartitionStore,
  type StoreCallOptions,
  type StoreTransaction,
} from '../../support/store.ts';
import { markBegun, unlessWithoutCopy } from '../merges/without-copy.ts';
import { sizeOf } from '../../model/values/value-size.ts';

/** A run is split when it has more, or is about to. */
const RUN_ROWS_MAX = 240;
const RUN_BYTES_MAX = 2 ** 20;

/** The same for a run that a continuing network has inherited: see run-journal.ts. */
const INHERITED_ROWS_MAX = 2_000;
const INHERITED_BYTES_MAX = 4 * RUN_BYTES_MAX;

/** What each part has at most after that: room for more. */
const PART_ROWS_MAX = 160;
const PART_BYTES_MAX = (2 / 3) * RUN_BYTES_MAX;

/** An import of so many entries fills its runs further: the fewer runs there are, the more rows fit into a commit. */
const IMPORT_COUNT = 5_000;
const IMPORT_PART_ROWS_MAX = 220;

/**
 * A run with so many entries stays as it is when others are written behind them: they go into new ones. Several tabs may
 * have added some more than there should be before one of them looks.
 */
const FULL_COUNT = 200;
const FULL_COUNT_MAX = 2 * RUN_ROWS_MAX;

/** How long the other tabs leave a run to the one that splits it. */
const CLAIM_MS = 3_000;
const CLAIMED_PAUSE_MS = 200;

/**
 * A split writes each entry that it moves twice, here and there, and some items for each new run. An ordinary
 * transaction has at most 256 of them, and 1.5 MiB, which has room for one row of the largest size, too.
 */
const SMALL_MOVE: Move = { rowsMax: 116, bytesMax: 2 ** 19 };
const NEW_RUNS_MAX = 100;

/** For a run that one transaction has overfilled. Many small splits would keep conflicting with the next one. */
const LARGE_MOVE: Move = { rowsMax: 2_000, bytesMax: 2 * 2 ** 20 };

/** What one split moves at most. */
type Move = { readonly rowsMax: number; readonly bytesMax: number };

type Entry = readonly [key: string, value: Value];

/** An entry that is there already, or is about to be written. */
export interface PlannedWrite {
  readonly key: string;
  readonly byteCount: number;
}

interface Cut {
  readonly cuts: readonly string[];
  readonly move: Move;
  readonly origin: JournaledRun | null;
}

interface Place {
  readonly store: PartitionStore;
  readonly directory: string;
  /** The run. */
  readonly name: string;
  readonly journal: RunJournal | null;
}

/** Whether these writes alone are too many for one run. They cannot leave the split to a later call. */
export function overfills(writes: readonly PlannedWrite[]): boolean {
  return writes.length > RUN_ROWS_MAX;
}

/** A run may be too large for a while, but it must not have all these entries. */
export function isFarTooLarge(entries: readonly PlannedWrite[]): boolean {
  return entries.length > FULL_COUNT_MAX || bytesIn(entries) > 4 * RUN_BYTES_MAX;
}

/**
 * Splits a run until it is within its limits with what is about to be written there. Returns the runs that it has
 * become, and how many more entries they have room for.
 */
export async function makeRoomIn(
  place: Place,
  writes: readonly PlannedWrite[],
): Promise<ReadonlyMap<string, number>> {
  const { store, name, journal } = place;
  const bounds = journal?.isActive ? asBounds(await store.partition(name).get(BOUNDS)) : undefined;
  let isInherited = bounds !== undefined && journal?.isInherited(bounds) === true;
  const room = new Map<string, number>();
  const options = overfills(writes) ? {} : { timeoutMs: UPKEEP_TIMEOUT_MS };
  let coming = writes;
  // A partition has at most 10,000 entries: as many splits are enough for any run.
  for (let count = 0; count < 100; count++) {
    const entries = await entriesOf(store.partition(name), { to: KEY_END, ...options });
    const all = withComing(entries, coming);
    if (isInherited && all.length <= INHERITED_ROWS_MAX && bytesIn(all) <= INHERITED_BYTES_MAX) {
      return room.set(name, INHERITED_ROWS_MAX - all.length);
    }
    isInherited = false; // Once it has to be split, it gets the usual size.
    const cuts = cutsOf(all, entries);
    room.set(name, Math.max(0, RUN_ROWS_MAX - all.length));
    if (cuts.length === 0) break;
    if (!(await unlessWithoutCopy(store, claim(place), true))) {
      if (!isFarTooLarge(all)) break;
      await sleep(environmentOf(store), CLAIMED_PAUSE_MS, leftSignal(store));
      continue;
    }
    const origin = (bounds && (await journal?.beforeSplit({ name, bounds }))) ?? null;
    const split = (move: Move, call: StoreCallOptions): Promise<RunEntry[]> => {
      const cut = { cuts: feasible(cuts, entries, move), move, origin };
      return asUpkeep(store).transaction(tx => splitAt(tx, place, cut), call);
    };
    const isOverfull =
      entries.length > FULL_COUNT_MAX || bytesIn(withComing(entries, [])) > 2 * RUN_BYTES_MAX;
    const runs = await (isOverfull ? split(LARGE_MOVE, {}) : split(SMALL_MOVE, options));
    if (origin) await journal?.afterSplit(origin, runs);
    for (const { name: upper, low, high } of runs) {
      const taken = countBelow(all, high) - countBelow(all, low);
      room.set(upper, Math.max(0, RUN_ROWS_MAX - taken));
    }
    // Without runs another tab was faster: what is coming may belong elsewhere.
    const [first] = runs;
    const hasMoved = first && entries.some(([key]) => compareKeys(key, first.low) >= 0);
    if (runs.length === cuts.length && !hasMoved) break;
    coming = first ? coming.filter(({ key }) => compareKeys(key, first.low) < 0) : [];
  }
  return room;
}

/**
 * Whether this tab is to split the run. All tabs that write there find it too large at the same time: together they
 * would only be in each other's way.
 */
function claim({ store, directory, name }: Place): Promise<boolean> {
  return asUpkeep(store).transaction(async tx => {
    const claims = tx.partition(claimsOf(directory));
    const leftMs = Number(await claims.get(name)) - environmentOf(store).wallMs();
    // A claim that ends much later comes from another clock. Ignoring it costs at most a conflict.
    if (leftMs > 0 && leftMs <= 2 * CLAIM_MS) return false;
    claims.put(name, environmentOf(store).wallMs() + CLAIM_MS);
    return true;
  });
}

function claimsOf(directory: string): string {
  return `${directory}/claims`;
}

/** All entries that the run will have, in order. */
function withComing(
  entries: readonly Entry[],
  coming: readonly PlannedWrite[],
): readonly PlannedWrite[] {
  const all = new Map(coming.map(write => [write.key, write]));
  for (const entry of entries) {
    const [key] = entry;
    if (!all.has(key)) all.set(key, { key, byteCount: bytesOf(entry) });
  }
  return [...all.values()].sort((a, b) => compareKeys(a.key, b.key));
}

function countBelow(sorted: readonly PlannedWrite[], key: string): number {
  return countLeading(sorted, write => compareKeys(write.key, key) < 0);
}

/** Where new runs are to begin, in order; none when the run may stay as it is. */
function cutsOf(all: readonly PlannedWrite[], entries: readonly Entry[]): readonly string[] {
  if (all.length <= RUN_ROWS_MAX && bytesIn(all) <= RUN_BYTES_MAX) return [];
  const cuts: string[] = [];
  const last = entries.at(-1)?.[0];
  // What is written in order fills one run after the other, and nothing has to move.
  const isFull = entries.length >= FULL_COUNT && entries.length <= FULL_COUNT_MAX;
  const behind = all.findIndex(({ key }) => last !== undefined && compareKeys(key, last) > 0);
  const rest = isFull && behind > 0 ? all.slice(behind) : all;
  if (rest !== all && rest[0]) cuts.push(rest[0].key);
  const isImport = all.length - entries.length >= IMPORT_COUNT;
  const countMax = evenly(rest.length, isImport ? IMPORT_PART_ROWS_MAX : PART_ROWS_MAX);
  const bytesMax = evenly(bytesIn(rest), PART_BYTES_MAX);
  let count = 0;
  let bytes = 0;
  for (const { key, byteCount } of rest) {
    if (count > 0 && (count >= countMax || bytes >= bytesMax)) {
      cuts.push(key);
      count = 0;
      bytes = 0;
    }
    count += 1;
    bytes += byteCount;
  }
  return cuts;
}

/** The size of equal parts, none of which is larger than `max`. */
function evenly(total: number, max: number): number {
  return total / Math.ceil(total / max);
}

function bytesIn(writes: readonly PlannedWrite[]): number {
  return writes.reduce((sum, { byteCount }) => sum + byteCount, 0);
}

function bytesOf([key, value]: Entry): number {
  return sizeOf(key) + sizeOf(value);
}

/** The last cuts, as many as one transaction can make. */
function feasible(
  cuts: readonly string[],
  entries: readonly Entry[],
  move: Move,
): readonly string[] {
  let first = cuts.length - 1;
  const isFeasible = (at: number): boolean => {
    if (cuts.length - at > NEW_RUNS_MAX) return false;
    const above = entries.filter(([key]) => compareKeys(key, cuts[at] ?? '') >= 0);
    return movable(above, cuts.length - at, move).length === above.length;
  };
  while (first > 0 && isFeasible(first - 1)) first -= 1;
  return cuts.slice(first);
}

/** The last entries, as many as one transaction can move to so many new runs. One is moved however large. */
function movable(entries: readonly Entry[], runCount: number, move: Move): readonly Entry[] {
  let count = 0;
  let bytes = 0;
  for (const entry of entries.toReversed().slice(0, move.rowsMax - runCount)) {
    bytes += bytesOf(entry);
    if (count > 0 && bytes > move.bytesMax) break;
    count += 1;
  }
  return count === 0 ? [] : entries.slice(-count);
}

/**
 * Moves what is behind the first cut to new runs, one for each cut; what is below it may change meanwhile. Returns
 * them, or none if the run has changed so that there is nothing to cut.
 */
async function splitAt(
  tx: StoreTransaction,
  { store, directory, name }: Place,
  { cuts, move, origin }: Cut,
): Promise<RunEntry[]> {
  const run = tx.partition(name);
  const bounds = asBounds(await run.get(BOUNDS));
  const [from] = cuts;
  tx.partition(claimsOf(directory)).delete(name);
  if (!bounds || bounds.isRetired || from === undefined || from === bounds.low) return [];
  if (!cuts.every(cut => isWithin(cut, bounds))) return [];
  const entries = await entriesOf(run, { from, to: KEY_END });
  const moved = movable(entries, cuts.length, move); // Others may have added some.
  const first = moved.length < entries.length ? (moved[0]?.[0] ?? from) : from;
  const lows = [first, ...cuts.filter(cut => compareKeys(cut, first) > 0)];
  const runs = lows.map((low, at): RunEntry => {
    return { name: newRunName(store, directory), low, high: lows[at + 1] ?? bounds.high };
  });
  const { schema, isStandIn } = bounds;
  for (const { name: upper, low, high } of runs) {
    tx.partition(upper).put(BOUNDS, {
      schema,
      low,
      high,
      partition: upper,
      ...(origin && { origin }),
      ...(isStandIn && { isStandIn }),
    });
    if (isStandIn) markBegun(tx, upper);
    tx.partition(directory).put(low, directoryValue({ name: upper, low, high }));
  }
  for (const [key, value] of moved) {
    const target = runs.findLast(({ low }) => compareKeys(low, key) <= 0);
    if (!target) continue;
    tx.partition(target.name).put(key, value);
    run.delete(key);
  }
  run.put(BOUNDS, { ...bounds, high: first });
  tx.partition(directory).put(bounds.low, directoryValue({ name, low: bounds.low, high: first }));
  return runs;
}
