import { hasLeft } from '../../../kit/errors.ts';
import { sleep } from '../../../kit/waiting.ts';
import { environmentOf } from '../environment.ts';
import { isMistake } from '../errors.ts';
import { observePart } from '../runs/observed-runs.ts';
import type { PartitionStore } from '../store.ts';
import { WHOLE, type MapRange, type OnRun } from '../runs/sorted-map.ts';
import { isSameValue } from '../values/same-value.ts';

/** Pause before rows are read again that could not be. */
const RETRY_MS = 1_000;

/** Readings of rows from several runs after which they are told though they still change. */
const READINGS_MAX = 4;

export interface LiveRowsPorts<Rows> {
  /** The partition of the schema: with another schema the rows are elsewhere. */
  readonly schema: string;
  /** What is outside of it does not matter. */
  readonly range: Pick<MapRange, 'from' | 'to'>;
  /** Reads the rows, and names the runs that they were looked for in, and those of the backlog. */
  read(onRun: OnRun, onBacklog: OnRun): Promise<Rows>;
  /** Called with each steady reading, also if it has found the same rows. */
  tell(rows: Rows): void;
  onError(error: unknown): void;
}

/**
 * Rows that are read again whenever something changes in their range, in the runs that they come from. A run that is
 * split or dropped changes, too, so no change is missed.
 */
export class LiveRows<Rows> {
  readonly #store: PartitionStore;
  readonly #ports: LiveRowsPorts<Rows>;
  /** What stops the observation of each run, by its name. */
  readonly #observed = new Map<string, () => void>();
  readonly #lifetime = new AbortController();
  #told: Rows | undefined;
  #isReading = false;
  #isStale = false;

  constructor(store: PartitionStore, ports: LiveRowsPorts<Rows>) {
    this.#store = store;
    this.#ports = ports;
  }

  /** Returns a function that stops it. */
  start(): () => void {
    void this.refresh();
    return () => this.#stop();
  }

  #stop(): void {
    this.#lifetime.abort();
    for (const stop of this.#observed.values()) stop();
    this.#observed.clear();
  }

  /** Reads the rows again. */
  async refresh(): Promise<void> {
    this.#isStale = true;
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#isStale && !this.#lifetime.signal.aborted) {
      try {
        await this.#readOnce();
      } catch (error) {
        this.#fail(error);
      }
    }
    this.#isReading = false;
  }

  /**
   * Runs are read one after the other, and a commit in between would show in part: a row that moves would be missing.
   * So rows of several runs are read until two readings agree, which takes no lock that writers would wait for.
   */
  async #readSteady(): Promise<{ rows: Rows; runs: Set<string>; backlog: Set<string> }> {
    let before: Rows | undefined;
    for (let count = 1; ; count++) {
      const [runs, backlog] = [new Set<string>(), new Set<string>()];
      this.#isStale = false;
      const rows = await this.#ports.read(
        ({ name }) => runs.add(name),
        ({ name }) => backlog.add(name),
      );
      const known = before ?? this.#told;
      const isSteady = runs.size <= 1 || (known !== undefined && isSameValue(rows, known));
      if (isSteady || this.#lifetime.signal.aborted || count === READINGS_MAX) {
        return { rows, runs, backlog };
      }
      before = rows;
    }
  }

  async #readOnce(): Promise<void> {
    const { rows, runs, backlog } = await this.#readSteady();
    for (const run of backlog) runs.add(run);
    runs.add(this.#ports.schema);
    if (this.#lifetime.signal.aborted) return;
    // A new observation begins with what is there, which has the rows read again: so nothing that
    // happens in between is missed.
    for (const run of runs) {
      if (this.#observed.has(run)) continue;
      const { from, to } = backlog.has(run) ? WHOLE : this.#ports.range;
      const stop = observePart(this.#store, { run, from, to }, () => void this.refresh());
      this.#observed.set(run, stop);
    }
    for (const [name, stop] of this.#observed) {
      if (runs.has(name)) continue;
      this.#observed.delete(name);
      stop();
    }
    this.#told = rows;
    this.#ports.tell(rows);
  }

  #fail(error: unknown): void {
    this.#ports.onError(error);
    if (isFinal(error)) return this.#stop();
    void sleep(environmentOf(this.#store), RETRY_MS, this.#lifetime.signal).then(() =>
      this.refresh(),
    );
  }
}

/** Nothing will ever be read again. */
export function isFinal(error: unknown): boolean {
  return hasLeft(error) || isMistake(error);
}
