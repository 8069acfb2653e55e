import { Deferred } from '../../../kit/waiting.ts';
import { runAsLive } from '../local/offline/copy/drafting.ts';
import { copyOf } from '../local/offline/copy/local-rows.ts';
import { invalid } from '../model/errors.ts';
import type { RowPage, RowWindow } from '../model/queries/row-order.ts';
import type { Outcome, Read, Snapshot, RowContext, TransactionRows } from '../support/backend.ts';
import { FIRST_SIZE, readWhere } from '../support/query-steps.ts';
import type { QueryOptions } from '../support/query-types.ts';
import { Draft } from '../support/row-steps.ts';
import type { LiveTransaction, StoreTransaction } from '../support/store.ts';
import type { OrderedRead } from './table-watch.ts';

const ALL: RowWindow = { size: Infinity };

/** The reads that the runs of one function share. Their owner calls `onNews` of the run when these have changed. */
export interface RunReads {
  /** Outcomes of the same moment may be added to it. An unchanged outcome keeps its identity in the next one. */
  readonly snapshot: Snapshot;
  /** Why a missing outcome does not arrive; null if it may. */
  readonly failure: unknown;
  /** The most different reads that a run may make. */
  readonly readCountMax: number;
  /** Returns the same object for equal reads, and asks for the outcome of a new one. */
  add(read: Read): OrderedRead;
}

/**
 * One run of a live function. It reads one snapshot, and moves on to a later one only for a read that its own lacks. If
 * that has changed an earlier read, the run is torn, and its result must not be shown.
 */
export class LiveRun {
  /** Undefined for a read that has not been answered. */
  readonly used = new Map<Read, Outcome | undefined>();
  /** The collections for which it has needed a later snapshot, or all rows. */
  readonly missed = new Set<RowContext>();
  isTorn = false;
  readonly #reads: RunReads;
  readonly #wide: ReadonlyMap<RowContext, Read>;
  readonly #draft = new Draft(context => this.#rowsOf(context));
  readonly #tx: LiveTransaction;
  readonly #stopped = new Deferred<undefined>();
  #snapshot: Snapshot;
  #news: Deferred<void> | undefined;

  /** `wide` has reads of whole collections, which answer other reads without a later snapshot. */
  constructor(reads: RunReads, wide: ReadonlyMap<RowContext, Read>) {
    this.#reads = reads;
    this.#wide = wide;
    this.#snapshot = reads.snapshot;
    const abort = (reason: unknown): never => {
      throw reason;
    };
    const partition = (): never => abort(invalid('a live function reads only collections'));
    const tx: StoreTransaction = Object.assign(this.#draft, { partition, abort });
    this.#tx = tx as LiveTransaction;
  }

  /** Whether another run would read something else. */
  get isOutdated(): boolean {
    return [...this.used].some(([read, outcome]) => outcome !== this.#reads.snapshot.get(read));
  }

  /** Whether it has read last known rows. */
  get isLocal(): boolean {
    return [...this.used.values()].some(one => one && 'page' in one && one.page.isLocal);
  }

  /** The snapshot or the failure may have changed. */
  onNews(): void {
    this.#news?.reach();
    this.#news = undefined;
  }

  /** Reads that still wait never settle: a rejection that nothing awaits would be an unhandled one. */
  end(): void {
    this.#draft.isShown = true;
    this.#news = undefined;
  }

  /** Resolves as `read` does, or at once when the run is stopped. */
  start<Value>(read: (tx: LiveTransaction) => Value | Promise<Value>): Promise<Value | undefined> {
    return runAsLive(() => Promise.race([read(this.#tx), this.#stopped.reached]));
  }

  stop(): void {
    this.end();
    this.#stopped.reach(undefined);
  }

  #rowsOf(context: RowContext): TransactionRows {
    const find = async (query: QueryOptions, window: RowWindow, limit = 0): Promise<RowPage> => {
      const isFirst = limit === 1;
      const own = { context, query, window: isFirst ? { size: FIRST_SIZE } : window };
      const { rows, end } = await this.#read(own, isFirst || window.size === Infinity);
      return { rows: rows.map(copyOf), end }; // The function may change them.
    };
    const get: TransactionRows['get'] = async id =>
      (await find(readWhere({ [context.key]: id }, false), ALL)).rows[0];
    return {
      ...{ find, get, stored: get },
      // Only the rows show what pending writes do to their number.
      count: async query => (await this.#read({ context, query, window: ALL }, true)).rows.length,
      pending: async query => {
        const page = await this.#read({ context, query, window: ALL, tellsPending: true }, false);
        return new Set(page.pending);
      },
      apply: () =>
        Promise.reject(invalid(`a live function cannot write to ${context.name}: it only reads`)),
    };
  }

  async #read(wanted: Read, needsNoCursor: boolean): Promise<RowPage> {
    if (this.#draft.isShown) {
      throw invalid('a live function must await its reads before it returns');
    }
    const read = this.#reads.add(wanted);
    const { readCountMax } = this.#reads;
    if (this.used.size >= readCountMax && !this.used.has(read)) {
      const limit = readCountMax.toLocaleString('en');
      throw invalid(
        `a live function may make at most ${limit} different reads: use one query for many rows`,
      );
    }
    if (!this.#snapshot.has(read)) {
      this.missed.add(read.context);
      this.used.set(read, undefined);
      const page = needsNoCursor && this.#fromWide(read);
      if (page) return page;
      await this.#arrival(read);
    }
    const outcome = this.#snapshot.get(read) as Outcome;
    this.used.set(read, outcome);
    if ('error' in outcome) throw outcome.error;
    return outcome.page;
  }

  #fromWide({ context, order, window }: OrderedRead): RowPage | undefined {
    const wide = this.#wide.get(context);
    const outcome = wide && this.#snapshot.get(wide);
    if (!outcome || 'error' in outcome || outcome.page.end !== null) return undefined;
    this.used.set(wide, outcome);
    return order.page(outcome.page.rows, window);
  }

  async #arrival(read: Read): Promise<void> {
    const reads = this.#reads;
    while (!reads.snapshot.has(read)) {
      if (reads.failure !== null) throw reads.failure;
      await (this.#news ??= new Deferred()).reached;
    }
    if (this.#snapshot === reads.snapshot) return;
    this.#snapshot = reads.snapshot;
    for (const [one, outcome] of this.used) {
      this.isTorn ||= !!outcome && outcome !== reads.snapshot.get(one);
    }
  }
}
