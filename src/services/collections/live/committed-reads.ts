import { runAsLive } from '../local/offline/copy/drafting.ts';
import { copyOf } from '../local/offline/copy/local-rows.ts';
import { CollectionError, invalid } from '../model/errors.ts';
import type { RowPage } from '../model/queries/row-order.ts';
import type { Read, RowContext, Snapshot, TransactionRows, Watch } from '../support/backend.ts';
import { environmentOf } from '../support/environment.ts';
import { readWhere, rowOrderOf } from '../support/query-steps.ts';
import { Draft } from '../support/row-steps.ts';
import type { LiveTransaction, PartitionStore } from '../support/store.ts';
import type { LiveFunction } from './live.ts';

/** Each run may find further reads, which depend on the rows of the earlier ones. */
const RUN_COUNT_MAX = 32;

/**
 * Runs a live function on one committed state, without this tab's pending edits. Unlike `live`, it runs only when it is
 * asked to, so a change costs nothing until then. Unlike a transaction, it usually takes no turn from writers.
 */
export class CommittedReads {
  readonly #store: PartitionStore;
  readonly #onStale: () => void;
  readonly #contextIds = new Map<RowContext, number>();
  /** Equal reads are one object, because a watch compares them by identity. */
  #reads = new Map<string, Read>();
  #watch: Watch | undefined;
  /** Raised by `stop`. */
  #generation = 0;

  /** `onStale` is called when another run may have another result. */
  constructor(store: PartitionStore, onStale: () => void) {
    this.#store = store;
    this.#onStale = onStale;
  }

  /** The result has all commits before this call. `runMs` is the duration of the last run. Calls must not overlap. */
  async run<Value>(read: LiveFunction<Value>): Promise<{ value: Value; runMs: number }> {
    const clock = environmentOf(this.#store);
    const generation = this.#generation;
    for (let count = 0; count < RUN_COUNT_MAX; count++) {
      const snapshot = await this.#take(generation);
      const used = new Map<string, Read>();
      const startMs = clock.now();
      const result = await this.#runOn(snapshot, read, used);
      if (result) {
        this.#reads = used;
        return { value: result.value, runMs: clock.now() - startMs };
      }
    }
    throw new CollectionError('busy', 'the function has read other rows in each of its runs');
  }

  /** Stops following the rows. A later `run` follows them again. */
  stop(): void {
    this.#generation += 1;
    this.#watch?.stop();
    this.#watch = undefined;
    this.#reads = new Map();
  }

  async #take(generation: number): Promise<Snapshot> {
    const reads = [...this.#reads.values()];
    const [first] = reads;
    if (!first) return new Map();

    const watch =
      this.#watch ?? (await first.context.use(rows => rows.watch(this.#onStale, first)));
    if (generation !== this.#generation) {
      watch.stop();
      throw new CollectionError('aborted', 'the function was stopped');
    }
    this.#watch = watch;
    return watch.take(reads, true);
  }

  /** Null if the function has needed a read that the snapshot lacks. Such a run never continues. */
  #runOn<Value>(
    snapshot: Snapshot,
    read: LiveFunction<Value>,
    used: Map<string, Read>,
  ): Promise<{ value: Value } | null> {
    const environment = environmentOf(this.#store);
    return new Promise((resolve, reject) => {
      let isMissing = false;
      const find = async (wanted: Read): Promise<RowPage> => {
        const name = this.#nameOf(wanted);
        const known = this.#reads.get(name) ?? wanted;
        this.#reads.set(name, known);
        used.set(name, known);

        const outcome = snapshot.get(known);
        if (outcome && 'error' in outcome) throw outcome.error;
        if (outcome) return { ...outcome.page, rows: outcome.page.rows.map(copyOf) };

        // In a later task, so that the next snapshot has all reads that the function has begun.
        if (!isMissing) environment.after(0, () => resolve(null));
        isMissing = true;
        return new Promise(() => {});
      };
      const tx = transactionOf(find);
      runAsLive(async () => read(tx)).then(value => resolve({ value }), reject);
    });
  }

  #nameOf({ context, query, window }: Read): string {
    if (context.store !== this.#store) {
      throw invalid(`${context.name} must be opened on the ring that was passed to publish`);
    }
    const id = this.#contextIds.get(context) ?? this.#contextIds.size;
    this.#contextIds.set(context, id);
    const order = rowOrderOf(context, query).name;
    return `${id} ${query.isScanAllowed} ${window.size} ${order} ${window.after ?? ''}`;
  }
}

function transactionOf(find: (read: Read) => Promise<RowPage>): LiveTransaction {
  const all = { size: Infinity };
  const rowsOf = (context: RowContext): TransactionRows => {
    const get: TransactionRows['get'] = async id => {
      const query = readWhere({ [context.key]: id }, false);
      return (await find({ context, query, window: all })).rows[0];
    };
    return {
      get,
      stored: get,
      find: (query, window) => find({ context, query, window }),
      count: async query => (await find({ context, query, window: all })).rows.length,
      apply: () =>
        Promise.reject(invalid(`this function cannot write to ${context.name}: it only reads`)),
    };
  };
  const abort = (reason: unknown): never => {
    throw reason;
  };
  const partition = (): never => abort(invalid('this function reads only collections'));
  return Object.assign(new Draft(rowsOf), { partition, abort }) as unknown as LiveTransaction;
}
