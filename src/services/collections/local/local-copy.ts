import { Deferred } from '../../../kit/waiting.ts';
import { CollectionError } from '../model/errors.ts';
import type { StoredRow } from '../model/index-entry.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import { isWithin, type RunEntry } from '../ring/runs/run-directory.ts';
import { KEY_END, KEY_START } from '../model/sort-key.ts';
import { isSameValue } from '../model/values/same-value.ts';
import type { StoreChange } from '../support/store.ts';
import { within } from '../support/waiting.ts';

/** Runs that are read at the same time. */
const RUNS_AT_ONCE = 8;

/** By then an observer has heard of what this tab has written, or it was never committed. */
const OWN_WRITE_MS = 10_000;

/** How long a run's observer may take to begin; the run is read without it then. */
const FIRST_CHANGE_MS = 2_000;

export interface CopiedRow {
  readonly key: string;
  readonly row: StoredRow;
}

export interface CopyChanges {
  readonly removed: readonly string[];
  readonly added: readonly CopiedRow[];
}

interface Observed {
  readonly stop: () => void;
  /** Observers begin with what is there: what is read after that has it, and need not be read again. */
  readonly hasBegun: Promise<void>;
}

/** What searches and `localRows` use of a copy. */
export type RowCopy = Pick<LocalCopy, 'listen' | 'isComplete' | 'rows' | 'get' | 'refresh'>;

interface CopyContext extends Pick<OperationContext, 'layout' | 'open'> {
  readonly validator: Pick<OperationContext['validator'], 'read'>;
}

/** What is known of a run. */
interface Part extends Observed {
  run: RunEntry;
  keys: ReadonlySet<string>;
  isStale: boolean;
}

/**
 * All rows of a collection in this tab. Observers tell which runs have changed; `refresh` reads these again, so
 * that a collection without queries costs no more than hearing of its changes.
 */
export class LocalCopy {
  readonly #context: CopyContext;
  readonly #onStale: () => void;
  readonly #listeners = new Set<(changes: CopyChanges) => void>();
  readonly #parts = new Map<string, Part>();
  readonly #rows = new Map<string, CopiedRow & { readonly run: string }>();
  /** Rows that this tab writes, with the time until which their runs are read again at each refresh. */
  readonly #ownWrites = new Map<string, number>();
  #directory: (Observed & { readonly name: string }) | undefined;
  #isDirectoryStale = true;
  #refreshing: Promise<void> | undefined;
  #isStopped = false;

  /** `onStale` is called whenever there is something to read again. */
  constructor(context: CopyContext, onStale: () => void) {
    this.#context = context;
    this.#onStale = onStale;
  }

  /** Tells what is here, and then what changes. */
  listen(listener: (changes: CopyChanges) => void): void {
    listener({ removed: [], added: [...this.#rows.values()] });
    this.#listeners.add(listener);
  }

  /** Whether every row is here, as far as this tab has heard. */
  get isComplete(): boolean {
    if (this.#refreshing !== undefined || this.#isDirectoryStale) return false;
    return [...this.#parts.values()].every(({ isStale }) => !isStale);
  }

  rows(): readonly StoredRow[] {
    return Array.from(this.#rows.values(), ({ row }) => row);
  }

  get(key: string): StoredRow | undefined {
    return this.#rows.get(key)?.row;
  }

  /** This tab is about to write the row, and wants to find what it has written. */
  onWrite(key: string): void {
    this.#ownWrites.set(key, this.#context.layout.environment.now() + OWN_WRITE_MS);
  }

  /** Whether this tab has written rows that no observer has reported yet. */
  get hasOwnWrites(): boolean {
    return this.#ownWrites.size > 0;
  }

  /** The next refresh reads these rows again, or all rows. */
  suspect(keys?: readonly string[]): void {
    for (const part of this.#parts.values()) {
      if (keys?.some(key => isWithin(key, part.run)) ?? true) part.isStale = true;
    }
  }

  /**
   * Reads what has changed. Calls at the same time share one reading, which begins after the last of them. Throws
   * `aborted` when the copy is stopped meanwhile.
   */
  async refresh(): Promise<void> {
    await this.#refreshing?.catch(() => {}); // Its own caller hears why.
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
    });
    await this.#refreshing;
    this.#checkOpen();
  }

  stop(): void {
    this.#isStopped = true;
    this.#directory?.stop();
    for (const { stop } of this.#parts.values()) stop();
    this.#directory = undefined;
    this.#isDirectoryStale = true;
    this.#parts.clear();
    this.#rows.clear();
  }

  #checkOpen(): void {
    if (!this.#isStopped) return;
    throw new CollectionError('aborted', 'the collection was closed while its rows were read');
  }

  async #refresh(): Promise<void> {
    await this.#context.open();
    this.#checkOpen();
    this.#followDirectory();
    this.#suspectOwnWrites();
    if (this.#isDirectoryStale) await this.#readDirectory();
    const stale = [...this.#parts.values()].filter(({ isStale }) => isStale);
    for (let at = 0; at < stale.length; at += RUNS_AT_ONCE) {
      const parts = stale.slice(at, at + RUNS_AT_ONCE);
      await Promise.all(parts.map(part => this.#readPart(part)));
    }
  }

  /** There is another one if this network has become part of another. */
  #followDirectory(): void {
    const { name } = this.#context.layout.rows;
    if (this.#directory?.name === name) return;
    this.#directory?.stop();
    this.#isDirectoryStale = true;
    const observed = this.#observe(name, () => {
      this.#isDirectoryStale = true;
      this.#onStale();
    });
    this.#directory = { name, ...observed };
  }

  #suspectOwnWrites(): void {
    for (const [key, untilMs] of this.#ownWrites) {
      if (untilMs < this.#context.layout.environment.now()) this.#ownWrites.delete(key);
      this.suspect([key]);
    }
  }

  async #readDirectory(): Promise<void> {
    if (this.#directory) {
      await within(this.#context.layout.environment, this.#directory.hasBegun, FIRST_CHANGE_MS);
    }
    this.#isDirectoryStale = false;
    try {
      const runs = await this.#context.layout.rows.runs(KEY_START, KEY_END, {});
      this.#checkOpen(); // Nothing would stop the observers that are made now.
      const names = new Set(runs.map(({ name }) => name));
      for (const run of runs) this.#follow(run);
      for (const [name, part] of this.#parts) if (!names.has(name)) this.#unfollow(part);
    } catch (error) {
      this.#isDirectoryStale = true;
      throw error;
    }
  }

  #follow(run: RunEntry): void {
    const known = this.#parts.get(run.name);
    if (known) {
      if (known.run.high !== run.high) known.isStale = true;
      known.run = run;
      return;
    }
    const observed = this.#observe(run.name, changes => {
      const part = this.#parts.get(run.name);
      if (part) part.isStale = true;
      for (const { sortKey } of changes) this.#ownWrites.delete(sortKey);
      this.#onStale();
    });
    this.#parts.set(run.name, { run, ...observed, keys: new Set(), isStale: true });
  }

  #observe(partition: string, observer: (changes: readonly StoreChange[]) => void): Observed {
    const begun = new Deferred<void>();
    const unobserve = this.#context.layout.store.partition(partition).observe({}, changes => {
      begun.reach();
      observer(changes);
    });
    const stop = (): void => {
      unobserve();
      begun.reach(); // Ends the wait for the first change, and its timer.
    };
    return { stop, hasBegun: begun.reached };
  }

  #unfollow(part: Part): void {
    part.stop();
    this.#parts.delete(part.run.name);
    this.#apply(part, []);
  }

  async #readPart(part: Part): Promise<void> {
    await within(this.#context.layout.environment, part.hasBegun, FIRST_CHANGE_MS);
    if (this.#parts.get(part.run.name) !== part) return; // Stopped meanwhile.
    part.isStale = false;
    try {
      const { low, high } = part.run;
      const range = { from: low, to: high, limit: Infinity };
      const { entries } = await this.#context.layout.rows.page(range, {});
      const rows = entries.map(async ([key, row]) => ({
        key,
        row: await this.#context.validator.read(row as StoredRow),
      }));
      this.#apply(part, await Promise.all(rows));
    } catch (error) {
      part.isStale = true;
      throw error;
    }
  }

  /** A row that has moved to another run belongs to that one, whichever is read first. */
  #apply(part: Part, rows: readonly CopiedRow[]): void {
    const { name } = part.run;
    const keys = new Set(rows.map(({ key }) => key));
    const removed = [...part.keys].filter(
      key => !keys.has(key) && this.#rows.get(key)?.run === name,
    );
    for (const key of removed) this.#rows.delete(key);
    const added = rows.filter(({ key, row }) => !isSameValue(this.#rows.get(key)?.row, row));
    for (const { key, row } of rows) this.#rows.set(key, { key, row, run: name });
    part.keys = keys;
    if (removed.length + added.length === 0) return;
    for (const listener of this.#listeners) listener({ removed, added });
  }
}
