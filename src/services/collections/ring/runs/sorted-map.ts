import type { Value } from '../../../../index.ts';
import { isContended } from '../../../../kit/errors.ts';
import { environmentOf } from '../../support/environment.ts';
import { CollectionError } from '../../model/errors.ts';
import { isWithin, RunDirectory, type RunEntry } from './run-directory.ts';
import { RunJournal } from './run-journal.ts';
import { RunLooks } from './run-looks.ts';
import { makeRoomIn, overfills, type PlannedWrite } from './run-split.ts';
import { asBounds, BOUNDS, type Bounds } from '../../support/run-bounds.ts';
import { createFirstRun, dropIfEmpty } from './run-upkeep.ts';
import { behind, compareKeys, KEY_END, KEY_START } from '../../model/sort-key.ts';
import {
  callOptions,
  type PartitionStore,
  type StoreCallOptions,
  type StoreReadOptions,
  type StoreTransaction,
  type StoreTransactionPartition,
} from '../../support/store.ts';

/** How often a call may find that the run it went to is another one now. */
const STALE_COUNT_MAX = 50;

/** A local read tries the run that this tab knows, and then the one that the local directory names. */
const LOCAL_COUNT_MAX = 2;

const LOCAL: StoreReadOptions = { consistency: 'local' };

/** With more keys the whole directory is read, in a few pages. */
const MANY_COUNT = 200;

/** How often an import tries to split a run that it would overfill. */
const SPLIT_ROUNDS_MAX = 3;

const PAGE_SIZE_MAX = 1_000;

/** Runs that are read at the same time. */
export const RUNS_AT_ONCE = 8;

export type MapEntry = readonly [key: string, value: Value];

/** A part of the map, and how it is read. */
export interface MapRange {
  readonly from: string;
  readonly to: string;
  readonly reverse?: boolean;
  readonly limit: number;
  /** Leaves empty runs as they are. Other reads drop them, also those that an import has just made. */
  readonly keepsEmptyRuns?: boolean;
}

export interface MapPage {
  readonly entries: readonly MapEntry[];
  /** What is left of the range; null when there is nothing more. */
  readonly rest: Pick<MapRange, 'from' | 'to'> | null;
}

/** The run that a key belongs to, as a transaction has found it. */
export interface RunPlace {
  /** The name of the run's partition. */
  readonly name: string;
  readonly run: StoreTransactionPartition;
  readonly bounds: Bounds;
}

/** The same with what is stored under the key. */
export interface Place<T = Value | undefined> extends RunPlace {
  readonly value: T;
}

interface RunWrites {
  readonly run: RunEntry;
  readonly writes: PlannedWrite[];
}

interface MapOptions {
  readonly isJournaled?: boolean;
  /** Awaited when a transaction meets a retired run. It throws if the map must not be used any more. */
  readonly onRetired?: () => Promise<void>;
}

/**
 * An ordered map of any size, in runs: partitions of some hundred neighbouring entries.
 *
 * 1. Each key is in exactly one run, the one whose bounds have it; the runs together have all keys.
 * 2. A run keeps its lower bound. Its upper bound falls when it is split, and rises only over runs that
 *    are empty. So what is read from a run before its bounds is complete within these.
 * 3. Every write reads the bounds in its transaction, and so is never past a split.
 */
export class SortedMap {
  /** Protects changes in a network that continues another one; null if the map is derived from other data. */
  readonly journal: RunJournal | null;
  readonly #store: PartitionStore;
  readonly #directory: RunDirectory;
  readonly #looks: RunLooks;
  /** Runs that this tab is splitting, or looking at. */
  readonly #making = new Map<string, Promise<void>>();
  /** The runs that a transaction has prepared to write. They may look empty only to that transaction. */
  readonly #written = new WeakMap<StoreTransaction, Set<string>>();
  readonly #onRetired: MapOptions['onRetired'];

  constructor(store: PartitionStore, name: string, { isJournaled, onRetired }: MapOptions = {}) {
    this.#onRetired = onRetired;
    this.journal = isJournaled ? new RunJournal(store, name) : null;
    this.#store = store;
    this.#looks = new RunLooks(environmentOf(store));
    this.#directory = new RunDirectory(store, name);
  }

  get name(): string {
    return this.#directory.name;
  }

  create(tx: StoreTransaction, schema = 0, isStandIn = false): void {
    createFirstRun(this.#store, tx, this.name, { schema, ...(isStandIn && { isStandIn }) });
  }

  async get(key: string, options: StoreCallOptions): Promise<Value | undefined> {
    return this.#untilCurrent(key, false, options, async (entry, call) => {
      const run = this.#store.partition(entry.name);
      const value = await run.get(key, call);
      if (value !== undefined) return { result: value };
      const bounds = asBounds(await run.get(BOUNDS, call));
      return bounds && isWithin(key, bounds) ? { result: undefined } : null;
    });
  }

  /** Some entries of a range, of its end first with `reverse`. */
  async page(range: MapRange, options: StoreCallOptions, onRun?: OnRun): Promise<MapPage> {
    const { reverse = false, limit, keepsEmptyRuns = false } = range;
    let { from, to } = range;
    const entries: MapEntry[] = [];
    while (entries.length < limit && compareKeys(from, to) < 0) {
      const start = reverse ? to : from;
      const part = await this.#untilCurrent(start, reverse, options, (entry, call) => {
        onRun?.(entry);
        const left = { from, to, reverse, limit: limit - entries.length, keepsEmptyRuns };
        return this.#readRun(entry, left, call);
      });
      entries.push(...part.entries);
      if (reverse) to = part.end;
      else from = part.end;
    }
    return { entries, rest: compareKeys(from, to) < 0 ? { from, to } : null };
  }

  /** All entries of a range, in their order: several runs at a time. */
  async *pages(
    range: Pick<MapRange, 'from' | 'to' | 'keepsEmptyRuns'>,
    options: StoreCallOptions,
    onRun?: OnRun,
  ): AsyncGenerator<readonly MapEntry[]> {
    const { from, to, keepsEmptyRuns = false } = range;
    if (compareKeys(from, to) >= 0) return;
    const [, ...runs] = await this.#directory.list(from, to, options);
    const starts = [from, ...runs.map(({ low }) => low)];
    for (let at = 0; at < starts.length; at += RUNS_AT_ONCE) {
      const parts = starts.slice(at, at + RUNS_AT_ONCE).map((start, index) => {
        const part = { from: start, to: starts[at + index + 1] ?? to };
        return this.page({ ...part, limit: Infinity, keepsEmptyRuns }, options, onRun);
      });
      for (const { entries } of await Promise.all(parts)) yield entries;
    }
  }

  /**
   * The first entries of a range that are in one run, as part of a transaction. The run's bounds are read with them:
   * after a split, an unchanged range would say nothing about the keys that have moved to another run.
   */
  async readIn(tx: StoreTransaction, range: MapRange): Promise<MapPage> {
    const { from, to, reverse = false } = range;
    if (compareKeys(from, to) >= 0) return { entries: [], rest: null };
    const start = reverse ? to : from;
    const limit = Math.min(range.limit, PAGE_SIZE_MAX);
    return this.#untilCurrentIn(start, reverse, async entry => {
      const run = tx.partition(entry.name);
      const [found, page] = await Promise.all([
        run.get(BOUNDS),
        run.range({ from, to, reverse, limit }),
      ]);
      const bounds = asBounds(found);
      if (!bounds || !isWithin(start, bounds, reverse)) return null;
      const entries = page.entries.filter(([key]) => isWithin(key, bounds));
      const next = entries.length < page.entries.length ? null : page.next;
      // This makes the transaction run again. Otherwise empty runs would use up its ranges for good.
      const isEmpty = page.entries.length === 0 && !this.#written.get(tx)?.has(entry.name);
      if (isEmpty) await this.#dropIfCovered(entry, bounds, range);
      const rest = reverse
        ? { from, to: next ?? bounds.low }
        : { from: next === null ? bounds.high : behind(next), to };
      return { result: { entries, rest: compareKeys(rest.from, rest.to) < 0 ? rest : null } };
    });
  }

  /** The runs of a range, as the directory has them. */
  runs(from: string, to: string, options: StoreCallOptions): Promise<RunEntry[]> {
    return this.#directory.list(from, to, options);
  }

  /** See `RunDirectory.listIn`. */
  runsIn(entries: ReadonlyMap<string, Value>, from: string, to: string): RunEntry[] | null {
    return this.#directory.listIn(entries, from, to);
  }

  /** The run of a key as far as this tab knows. It may have been split since. */
  knownRunOf(key: string): Promise<RunEntry> {
    return this.#directory.find(key, false, {});
  }

  /** Where a key belongs, if it does not matter what is there. */
  async runOf(tx: StoreTransaction, key: string): Promise<RunPlace> {
    return this.#untilCurrentIn(key, false, async entry => {
      const run = tx.partition(entry.name);
      this.#written.set(tx, (this.#written.get(tx) ?? new Set<string>()).add(entry.name));
      const bounds = asBounds(await run.get(BOUNDS));
      if (bounds?.isRetired) await this.#onRetired?.();
      return bounds && isWithin(key, bounds) ? { result: { name: entry.name, run, bounds } } : null;
    });
  }

  /** Where a key is or belongs. What a transaction does there it does within these bounds, or not at all. */
  locate(tx: StoreTransaction, key: string): Promise<Place> {
    return this.#locate(tx, key, run => run.get(key));
  }

  /** The same with only whether there is an entry, so that other transactions may change it meanwhile. */
  locatePresence(tx: StoreTransaction, key: string): Promise<Place<boolean>> {
    return this.#locate(tx, key, async run =>
      run.has ? run.has(key) : (await run.get(key)) !== undefined,
    );
  }

  async #locate<T>(
    tx: StoreTransaction,
    key: string,
    read: (run: StoreTransactionPartition) => Promise<T>,
  ): Promise<Place<T>> {
    return this.#untilCurrentIn(key, false, async entry => {
      const run = tx.partition(entry.name);
      const [found, value] = await Promise.all([run.get(BOUNDS), read(run)]);
      const bounds = asBounds(found);
      if (bounds?.isRetired) await this.#onRetired?.();
      return bounds && isWithin(key, bounds)
        ? { result: { name: entry.name, run, bounds, value } }
        : null;
    });
  }

  /**
   * To be called for what is about to be written: looks now and then whether runs are too large, and splits those.
   * In transactions of its own, whatever the caller's is.
   */
  async makeRoom(writes: readonly PlannedWrite[]): Promise<void> {
    let due = (await this.#byRun(writes)).filter(one =>
      this.#looks.isDue(one.run.name, one.writes),
    );
    for (let round = 0; round < SPLIT_ROUNDS_MAX && due.length > 0; round++) {
      for (let at = 0; at < due.length; at += RUNS_AT_ONCE) {
        const some = due.slice(at, at + RUNS_AT_ONCE);
        await Promise.all(some.map(one => this.#makeRoomOnce(one.run, one.writes)));
      }
      // The split may have failed, or another call may have split the run for its own writes.
      const crowded = due.flatMap(one => (overfills(one.writes) ? one.writes : []));
      due = (await this.#byRun(crowded)).filter(one => overfills(one.writes));
    }
  }

  async #byRun(writes: readonly PlannedWrite[]): Promise<RunWrites[]> {
    const runs = new Map<string, RunWrites>();
    // One look at the directory, instead of one for each run that this tab does not know.
    if (writes.length > MANY_COUNT) await this.#directory.list(KEY_START, KEY_END, {});
    for (const write of writes) {
      const run = await this.knownRunOf(write.key);
      const known = runs.get(run.name) ?? { run, writes: [] };
      known.writes.push(write);
      runs.set(run.name, known);
    }
    return [...runs.values()];
  }

  /** Calls at the same time wait for the first of them. */
  async #makeRoomOnce(run: RunEntry, writes: readonly PlannedWrite[]): Promise<void> {
    const known = this.#making.get(run.name);
    const making = known ?? unlessBusy(this.#makeRoomIn(run, writes));
    this.#making.set(run.name, making);
    try {
      await making;
    } finally {
      this.#making.delete(run.name);
    }
  }

  async #makeRoomIn(run: RunEntry, writes: readonly PlannedWrite[]): Promise<void> {
    const { name: directory, journal } = this;
    const place = { store: this.#store, directory, name: run.name, journal };
    const room = await makeRoomIn(place, writes);
    for (const [name, count] of room) this.#looks.onRoom(name, count);
    if (room.size > 1) await this.#directory.list(run.low, run.high, {});
  }

  async #readRun(
    entry: RunEntry,
    { from, to, reverse, limit, keepsEmptyRuns }: Required<MapRange>,
    options: StoreReadOptions,
  ): Promise<{ readonly result: RunPart } | null> {
    const run = this.#store.partition(entry.name);
    const range = { from, to, reverse, limit: Math.min(limit, PAGE_SIZE_MAX) };
    const page = await run.range({ ...range, ...options });
    // A full page ends before the run does, whose lower bound never moves: the bounds would say nothing new.
    if (!reverse && page.next !== null) {
      return { result: { entries: page.entries, end: behind(page.next) } };
    }
    const bounds = asBounds(await run.get(BOUNDS, options)); // After the entries: see 2.
    if (!bounds || !isWithin(reverse ? to : from, bounds, reverse)) return null;
    const { low, high } = bounds;
    const entries = page.entries.filter(([key]) => compareKeys(key, high) < 0);
    const isWhole = page.next === null || entries.length < page.entries.length;
    const isEmpty = isWhole && entries.length === 0 && options.consistency !== 'local';
    if (isEmpty && !keepsEmptyRuns) await this.#dropIfCovered(entry, bounds, { from, to });
    const next = isWhole ? null : page.next;
    if (reverse) return { result: { entries, end: next ?? greater(low, from) } };
    return { result: { entries, end: lesser(high, to) } };
  }

  /** Drops a run if all of it lies in this range, in which it has no entries. */
  async #dropIfCovered(
    entry: RunEntry,
    bounds: Bounds,
    { from, to }: Pick<MapRange, 'from' | 'to'>,
  ): Promise<void> {
    const { low, high } = bounds;
    if (low === KEY_START || this.journal?.isInherited(bounds)) return;
    if (compareKeys(from, low) > 0 || compareKeys(high, to) > 0) return;
    await unlessBusy(dropIfEmpty(this.#store, this.name, entry));
  }

  /** Repeats what finds that a run is not the right one any more, with what the directory has then. */
  async #untilCurrent<T>(
    key: string,
    isBelow: boolean,
    options: StoreCallOptions,
    attempt: (entry: RunEntry, options: StoreReadOptions) => Promise<{ readonly result: T } | null>,
  ): Promise<T> {
    for (let count = 0; count < STALE_COUNT_MAX; count++) {
      // Local copies of the directory and of a run can disagree for long. A majority settles that.
      const call = count < LOCAL_COUNT_MAX ? options : callOptions(options);
      const entry = await this.#directory.find(key, isBelow, call);
      const found = await attempt(entry, call);
      if (found) return found.result;
      this.#directory.forget(entry);
    }
    throw new CollectionError(
      'busy',
      `${this.name} was reorganised ${STALE_COUNT_MAX} times during this call: try again later`,
    );
  }

  /**
   * The same in a transaction, which reads a run's bounds only once, perhaps from a replica that is behind. If they are
   * outdated, this throws, and the transaction runs again.
   */
  #untilCurrentIn<T>(
    key: string,
    isBelow: boolean,
    attempt: (entry: RunEntry) => Promise<{ readonly result: T } | null>,
  ): Promise<T> {
    const tried = new Set<string>();
    // The directory only suggests a run: the transaction reads its bounds.
    return this.#untilCurrent(key, isBelow, LOCAL, async entry => {
      if (!tried.has(entry.name)) {
        tried.add(entry.name);
        return attempt(entry);
      }
      const bounds = asBounds(await this.#store.partition(entry.name).get(BOUNDS));
      if (!bounds || !isWithin(key, bounds, isBelow)) return null;
      throw new CollectionError('busy', `${this.name} was reorganised during this transaction`);
    });
  }
}

export type OnRun = (run: Pick<RunEntry, 'name'>) => void;

/** `end`: where the rest begins, or ends when read backwards. */
type RunPart = { readonly entries: readonly MapEntry[]; readonly end: string };

const lesser = (a: string, b: string): string => (compareKeys(a, b) < 0 ? a : b);
const greater = (a: string, b: string): string => (compareKeys(a, b) > 0 ? a : b);

/** Upkeep that does not succeed now is done by a later call, of this tab or another one. */
async function unlessBusy(upkeep: Promise<void>): Promise<void> {
  try {
    await upkeep;
  } catch (error) {
    if (!isContended(error)) throw error;
  }
}

/** The whole map. */
export const WHOLE = { from: KEY_START, to: KEY_END } as const;
