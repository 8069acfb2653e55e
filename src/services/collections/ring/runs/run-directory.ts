import type { Value } from '../../../../index.ts';
import { countLeading } from '../../../../kit/sorted.ts';
import { CollectionError } from '../../model/errors.ts';
import { behind, compareKeys, KEY_END, KEY_START } from '../../model/sort-key.ts';
import {
  callOptions,
  entriesOf,
  type PartitionStore,
  type StoreCallOptions,
  type StoreReadOptions,
} from '../../support/store.ts';
import {
  directoryValue,
  isWithin,
  readDirectoryEntry,
  runsIn,
  type RunEntry,
} from '../../support/run-entries.ts';

export { directoryValue, isWithin, readDirectoryEntry, type RunEntry };

/** With more look-ups at a time, as for the rows of a large transaction, the rest share one read of all runs. */
const LOOK_UPS_MAX = 16;

/**
 * Which run holds which range, as far as this tab knows. What it knows may be old: the bounds in the run
 * itself decide; a caller that finds them different has the directory forget the run.
 */
export class RunDirectory {
  readonly #store: PartitionStore;
  readonly name: string;
  /** In their order; they do not overlap. */
  #known: RunEntry[] = [];
  #openCount = 0;
  #listing: Promise<unknown> | null = null;

  constructor(store: PartitionStore, name: string) {
    this.#store = store;
    this.name = name;
  }

  /** The run with this key; with `isBelow` the one with the keys right below it. */
  async find(key: string, isBelow: boolean, options: StoreCallOptions): Promise<RunEntry> {
    let known = this.#knownRun(key, isBelow);
    // A call with limits of its own cannot wait for a shared read.
    const mayShare = options.signal === undefined && options.timeoutMs === undefined;
    if (!known && mayShare && this.#openCount >= LOOK_UPS_MAX) {
      this.#listing ??= this.list(KEY_START, KEY_END, options).finally(
        () => (this.#listing = null),
      );
      await this.#listing;
      known = this.#knownRun(key, isBelow);
    }
    if (known) return known;
    this.#openCount += 1;
    try {
      return await this.#lookUp(key, isBelow, options);
    } finally {
      this.#openCount -= 1;
    }
  }

  #knownRun(key: string, isBelow: boolean): RunEntry | undefined {
    const known = this.#known[this.#indexOf(key, isBelow)];
    return known && isWithin(key, known, isBelow) ? known : undefined;
  }

  async #lookUp(key: string, isBelow: boolean, options: StoreReadOptions): Promise<RunEntry> {
    await Promise.resolve(); // A ring reads no range while it is calling the function of a transaction, as it may be now.
    const range = { to: isBelow ? key : behind(key), reverse: true, limit: 1 };
    const { entries } = await this.#store.partition(this.name).range({ ...range, ...options });
    const [first] = entries;
    // The local copy may be older than the directory.
    if (!first && options.consistency === 'local') {
      return this.#lookUp(key, isBelow, callOptions(options));
    }
    if (!first) {
      throw new CollectionError(
        'busy',
        `${this.name} was dropped or lost during this call: try again`,
      );
    }
    const found = readDirectoryEntry(...first);
    this.#learn(found);
    return found;
  }

  /** All runs with a part of this range, as the directory has them now. */
  async list(from: string, to: string, options: StoreCallOptions): Promise<RunEntry[]> {
    const { low } = await this.#lookUp(from, false, options);
    const range = { from: low, to, ...options };
    const entries = await entriesOf(this.#store.partition(this.name), range);
    const runs = entries.map(entry => readDirectoryEntry(...entry));
    for (const run of runs) this.#learn(run);
    return runs;
  }

  /** The same from the directory's entries as they were reported. See `runsIn`. */
  listIn(entries: ReadonlyMap<string, Value>, from: string, to: string): RunEntry[] | null {
    const runs = runsIn(entries, from, to);
    for (const run of runs ?? []) this.#learn(run);
    return runs;
  }

  forget({ low, high }: RunEntry): void {
    const first = this.#firstAbove(low);
    let end = first;
    for (;;) {
      const run = this.#known[end];
      if (!run || compareKeys(run.low, high) >= 0) break;
      end += 1;
    }
    this.#known.splice(first, end - first);
  }

  #learn(run: RunEntry): void {
    this.forget(run);
    this.#known.splice(this.#firstAbove(run.low), 0, run);
  }

  #indexOf(key: string, isBelow: boolean): number {
    const beginsBefore = ({ low }: RunEntry): boolean => {
      const order = compareKeys(low, key);
      return isBelow ? order < 0 : order <= 0;
    };
    return countLeading(this.#known, beginsBefore) - 1;
  }

  /** The first run that ends above this key. */
  #firstAbove(key: string): number {
    const at = this.#indexOf(key, false);
    const run = this.#known[at];
    return run && compareKeys(run.high, key) > 0 ? at : at + 1;
  }
}
