import { sleep } from '../../../../kit/waiting.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import { environmentOf, isFinal } from '../../support/environment.ts';
import type { PartitionStore } from '../../support/store.ts';
import { observePart } from '../runs/observed-runs.ts';
import { WHOLE, type MapRange, type OnRun } from '../runs/sorted-map.ts';

/** Pause before rows are read again that could not be. */
const RETRY_MS = 1_000;

/** Readings of rows from several runs after which they are told though they still change. */
const READINGS_MAX = 4;

export interface Derived<Rows> {
  readonly rows: Rows;
  readonly runCount: number;
}

export interface LiveRowsPorts<Rows> {
  /** The partition of the schema: with another schema the rows are elsewhere. */
  readonly schema: string;
  /** What is outside of it does not matter. */
  readonly range: Pick<MapRange, 'from' | 'to'>;
  /** Reads the rows, and names the runs that they were looked for in, and those of the backlog. */
  read(onRun: OnRun, onBacklog: OnRun): Promise<Rows>;
  /** Computes the rows from what the observations of these runs have reported; null if they do not have them all. */
  derive?(runs: ReadonlySet<string>): Promise<Derived<Rows> | null>;
  /** Called with each steady reading, also if it has found the same rows, and with derived rows that differ. */
  tell(rows: Rows, isRead: boolean): void;
  onError(error: unknown): void;
}

/**
 * Rows that follow the changes in their range, in the runs that they come from. A run that is split or dropped changes,
 * too, so no change is missed.
 *
 * 1. The rows are derived from the reported changes only after those have once given the rows that were read. An
 *    observation can be behind a reading, and would take the rows back in time.
 * 2. Each run reports its part of a commit separately. So derived rows of several runs count only as a first reading.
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
  /** Whether the reported changes are not enough to bring the rows up to date. */
  #mustRead = false;
  /** See 1. */
  #isInStep = false;
  /** Whether no change was reported since `refresh`. Equal rows prove nothing then: a write may have undone another. */
  #isAhead = false;
  /** The runs of the last reading, without those of the backlog. */
  #runs: ReadonlySet<string> = new Set();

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
  refresh(): Promise<void> {
    this.#isAhead = true;
    return this.#update(true);
  }

  #onChange(mustRead: boolean): void {
    this.#isAhead = false;
    void this.#update(mustRead);
  }

  async #update(mustRead: boolean): Promise<void> {
    this.#isStale = true;
    this.#mustRead ||= mustRead;
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#isStale && !this.#lifetime.signal.aborted) {
      try {
        await this.#updateOnce();
      } catch (error) {
        this.#mustRead = true;
        this.#fail(error);
      }
    }
    this.#isReading = false;
  }

  async #updateOnce(): Promise<void> {
    if (this.#mustRead) return this.#readOnce();
    this.#isStale = false;
    const derived = await this.#ports.derive?.(this.#runs);
    if (this.#lifetime.signal.aborted) return;
    if (derived && isSameValue(derived.rows, this.#told)) this.#isInStep = true;
    else if (derived && this.#isInStep && derived.runCount <= 1) this.#tell(derived.rows, false);
    else await this.#readOnce(derived?.rows);
  }

  #tell(rows: Rows, isRead: boolean): void {
    this.#told = rows;
    this.#ports.tell(rows, isRead);
  }

  /**
   * Runs are read one after the other, and a commit in between would show in part: a row that moves would be missing.
   * So rows of several runs are read until two readings agree, which takes no lock that writers would wait for.
   */
  async #readSteady(
    derived?: Rows,
  ): Promise<{ rows: Rows; runs: Set<string>; backlog: Set<string> }> {
    let before = derived;
    for (let count = 1; ; count++) {
      const [runs, backlog] = [new Set<string>(), new Set<string>()];
      this.#isStale = false;
      this.#mustRead = false;
      let readCount = 0;
      const rows = await this.#ports.read(
        ({ name }) => {
          runs.add(name);
          readCount += 1;
        },
        ({ name }) => backlog.add(name),
      );
      const known = before ?? this.#told;
      const isSteady = readCount <= 1 || (known !== undefined && isSameValue(rows, known));
      if (isSteady || this.#lifetime.signal.aborted || count === READINGS_MAX) {
        return { rows, runs, backlog };
      }
      before = rows;
    }
  }

  async #readOnce(derived?: Rows): Promise<void> {
    const { rows, runs, backlog } = await this.#readSteady(derived);
    this.#runs = new Set(runs);
    for (const run of backlog) runs.add(run);
    runs.add(this.#ports.schema);
    if (this.#lifetime.signal.aborted) return;
    // A new observation begins with what is there, which has the rows read again: so nothing that
    // happens in between is missed.
    for (const run of runs) {
      if (this.#observed.has(run)) continue;
      const { from, to } = backlog.has(run) ? WHOLE : this.#ports.range;
      const hasRows = this.#runs.has(run) && this.#ports.derive !== undefined;
      const onChange = (isPlain: boolean): void => this.#onChange(!(isPlain && hasRows));
      const stop = observePart(this.#store, { run, from, to }, onChange);
      this.#observed.set(run, stop);
    }
    for (const [name, stop] of this.#observed) {
      if (runs.has(name)) continue;
      this.#observed.delete(name);
      stop();
    }
    this.#tell(rows, true);
    const again = this.#mustRead || this.#isAhead ? null : await this.#ports.derive?.(this.#runs);
    this.#isInStep = isSameValue(again?.rows, rows);
  }

  #fail(error: unknown): void {
    this.#ports.onError(error);
    if (isFinal(error)) return this.#stop();
    void sleep(environmentOf(this.#store), RETRY_MS, this.#lifetime.signal).then(() =>
      this.refresh(),
    );
  }
}
