import * as v from 'valibot';
import type { Draft, HeadRow, Known } from '../../../kit/claims/index.ts';
import { isTransient } from '../../../kit/errors.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { CallOptions, RangeOptions, RangePage, Transaction, Value } from '../../../index.ts';
import { addCounts, headSchema, type Head } from '../rows.ts';
import type { Settings } from './settings.ts';

const MERGE_POLL_MS = 1_000;

/** A lane in one lineage. */
export interface LanePlace {
  readonly index: number;
  readonly partition: string;
  readonly lineage: string;
  readonly row: HeadRow<Head>;
}

/** Ends the tasks of a lane that this tab has lost, or must load again. */
export class LaneLost extends Error {
  constructor() {
    super('this tab no longer consumes the lane of the message');
  }
}

/**
 * This tab's hold on a lane: one chain of stamped commits. It ends when another tab has written the
 * head, because all that the consumer remembers of the lane may then be wrong.
 */
export class Tenure {
  readonly place: LanePlace;
  readonly #settings: Settings;
  readonly #controller = new AbortController();
  readonly #ending = new AbortController();
  /** The lineages that were merged before this tenure read anything. */
  readonly #merged: ReadonlySet<string>;
  readonly #awaitedLineages = new Set<string>();
  readonly #onDrain: () => void;
  #known: Known<Head>;
  #isFailing = false;

  constructor(settings: Settings, place: LanePlace, known: Known<Head>, onDrain: () => void) {
    this.#settings = settings;
    this.place = place;
    this.#merged = new Set(settings.merged);
    this.#known = known;
    this.#onDrain = onDrain;
  }

  get head(): Head {
    return this.#known.head;
  }

  /** Fires when the tenure has ended. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Whether the tenure is to end. Running handlers finish first, unless `signal` has fired. */
  get isEnding(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Fires when `isEnding` becomes true. */
  get endingSignal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Whether the last call to the ring has failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  get callOptions(): CallOptions & { readonly signal: AbortSignal } {
    return { signal: this.signal, priority: this.#settings.priority };
  }

  drain(): void {
    this.#ending.abort();
    this.#onDrain();
  }

  /** Ends the tenure at once. Outcomes that are not committed are lost. */
  abort(reason: unknown = new LaneLost()): void {
    this.#ending.abort();
    this.#controller.abort(reason);
  }

  /** Runs a task whose failure ends the tenure. */
  spawn(task: Promise<void>): void {
    task.catch((error: unknown) => this.abort(error));
  }

  /** Repeats a call until it succeeds, or the tenure ends. */
  async persist<T>(call: (options: CallOptions) => Promise<T>): Promise<T> {
    for (let failureCount = 0; ; failureCount++) {
      try {
        const result = await call(this.callOptions);
        this.#isFailing = false;
        return result;
      } catch (error) {
        if (!isTransient(error)) throw error;
        await this.backOff(failureCount);
      }
    }
  }

  /** Waits after a failed call. A tenure that is ending does not wait for long. */
  async backOff(failureCount: number): Promise<void> {
    const { environment } = this.#settings.ring;
    this.#isFailing = true;
    this.signal.throwIfAborted();
    if (this.isEnding && failureCount > 0) throw new LaneLost();
    await sleep(environment, backoffMs(environment, failureCount), this.signal);
    this.signal.throwIfAborted();
  }

  /** One stamped commit. If it rejects, nothing was written or the tenure has ended. */
  async commit<Result>(
    work: (tx: Transaction) => Promise<Draft<Head, Result>>,
    options: CallOptions,
  ): Promise<Result> {
    const guarded: typeof work = tx => {
      // A network that continues without a majority has a copy of the head, with the same stamp.
      if (this.#settings.ring.lineage.id !== this.place.lineage) this.abort();
      this.signal.throwIfAborted();
      return work(tx);
    };
    const stamped = await this.place.row.commit(this.#known, guarded, options);
    if (!stamped.isCommitted) {
      this.abort();
      throw new LaneLost();
    }
    this.#known = { head: stamped.head, version: stamped.version };
    return stamped.result;
  }

  /** Reads rows that only the holder writes. */
  async readAll(prefix: string): Promise<(readonly [string, Value])[]> {
    const partition = this.#settings.ring.partition(this.place.partition);
    const rows: (readonly [string, Value])[] = [];
    for (let range: RangeOptions = { prefix, limit: 1_000 }; ;) {
      const page: RangePage = await this.persist(call => partition.range({ ...range, ...call }));
      rows.push(...page.entries);
      if (page.next === null) return rows;
      range = { ...range, after: page.next };
    }
  }

  /**
   * Whether rows of a lineage may be handled. Those of another one arrive key by key, so they wait
   * until it is wholly merged. Then the tenure ends, and the next one adopts them.
   */
  admits(lineage: string): boolean {
    if (lineage === this.place.lineage || this.#merged.has(lineage)) return true;
    if (!this.#awaitedLineages.has(lineage)) this.spawn(this.#awaitMerge(lineage));
    this.#awaitedLineages.add(lineage);
    return false;
  }

  /** Adds the progress of merged lineages to this one's head, and removes their heads. */
  async adoptHeads(): Promise<void> {
    const merged = this.#merged;
    if (merged.size === 0) return;
    const { partition, lineage } = this.place;
    const sortKeys = [...merged].filter(id => id !== lineage).map(id => `head/${id}`);
    const adopt = async (tx: Transaction): Promise<Draft<Head, null>> => {
      const rows = tx.partition(partition);
      const taken = { ...this.head.taken };
      let { counts } = this.head;
      for (const sortKey of sortKeys) {
        const other = await rows.get(sortKey);
        if (!v.is(headSchema, other)) continue;
        for (const [segment, bits] of Object.entries(other.taken)) taken[segment] ??= bits;
        counts = addCounts(counts, other.counts);
        rows.delete(sortKey);
      }
      return { head: { ...this.head, taken, counts }, result: null };
    };
    await this.persist(call => this.commit(adopt, call));
  }

  async #awaitMerge(lineage: string): Promise<void> {
    const { ring, merged } = this.#settings;
    while (!(await this.persist(call => ring.lineage.hasMerged(lineage, call)))) {
      await sleep(ring.environment, MERGE_POLL_MS, this.signal);
    }
    merged.add(lineage);
    this.drain();
  }
}
