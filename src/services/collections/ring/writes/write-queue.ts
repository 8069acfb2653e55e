import type { Environment } from '../../../../index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { CollectionError } from '../../model/errors.ts';
import type { StoreCallOptions } from '../../support/store.ts';
import { within } from '../../support/waiting.ts';

/** Errors that are the fault of one of several merged writes, and with which nothing was written. */
const REFUSALS = new Set<unknown>([
  'duplicate',
  'invalid-argument',
  'invalid-row',
  'not-found',
  'outdated',
  'overlap',
]);

/** A write of one row. */
export interface RowWrite<Step> {
  readonly key: string;
  readonly step: Step;
  /** Waiting writes are merged if they have the same `commit`. It resolves to a result for each step. */
  readonly commit: (
    steps: readonly Step[],
    options: StoreCallOptions,
  ) => Promise<readonly PromiseSettledResult<unknown>[]>;
  readonly isMergeable: boolean;
}

interface Call<Step> extends RowWrite<Step> {
  readonly options: StoreCallOptions;
  readonly calledMs: number;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface WriteBatch<Step> {
  readonly calls: Call<Step>[];
  /** Whether later calls may still join. */
  isOpen: boolean;
  /** Never rejects. */
  done: Promise<unknown>;
}

/** A write of many rows; `keys` is null if it may write any. */
interface Bulk {
  readonly keys: ReadonlySet<string> | null;
  readonly done: Promise<unknown>;
}

/** Commits one tab's writes of a row in call order. Writes of different rows do not wait for each other's commits. */
export class WriteQueue<Step> {
  /** The last turn of each row that has one. */
  readonly #turns = new Map<string, WriteBatch<Step>>();
  readonly #bulks = new Set<Bulk>();
  /** Resolves when all calls so far have their place: the key of a new row is known only after its validation. */
  #admitted: Promise<unknown> = Promise.resolve();
  readonly #environment: Environment;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  write(preparing: Promise<RowWrite<Step>>, options: StoreCallOptions): Promise<unknown> {
    const calledMs = this.#environment.now();
    return new Promise((resolve, reject) => {
      const prepared = mayStart(this.#environment, preparing, options, calledMs).then(
        () => preparing,
      );
      prepared.catch(reject);
      this.#admitted = this.#admitted
        .then(() => prepared)
        .then(write => this.#admit({ ...write, options, calledMs, resolve, reject }), reject);
    });
  }

  /** Runs `work` after the earlier writes of these rows, and before the later ones. */
  bulk<T>(keys: Bulk['keys'], work: () => Promise<T>, options: StoreCallOptions): Promise<T> {
    const calledMs = this.#environment.now();
    return new Promise((resolve, reject) => {
      this.#admitted = this.#admitted.then(() => {
        const turns = [...this.#turns].flatMap(([key, turn]) =>
          !keys || keys.has(key) ? [turn] : [],
        );
        for (const turn of turns) turn.isOpen = false;
        const bulks = [...this.#bulks].filter(other => overlap(keys, other.keys));
        const earlier = Promise.all([...turns, ...bulks].map(({ done }) => done));
        const result = mayStart(this.#environment, earlier, options, calledMs).then(work);
        const bulk: Bulk = {
          keys,
          done: Promise.allSettled([earlier, result]).then(() => this.#bulks.delete(bulk)),
        };
        this.#bulks.add(bulk);
        result.then(resolve, reject);
      });
    });
  }

  #admit(call: Call<Step>): void {
    const { key, options, calledMs } = call;
    const last = this.#turns.get(key);
    if (last?.isOpen && last.calls[0] && canMerge(last.calls[0], call)) {
      return void last.calls.push(call);
    }
    const bulks = [...this.#bulks].filter(({ keys }) => !keys || keys.has(key));
    const earlier = Promise.all([last?.done, ...bulks.map(({ done }) => done)]);
    const turn: WriteBatch<Step> = { calls: [call], isOpen: true, done: earlier };
    const run = async (): Promise<void> => {
      try {
        await mayStart(this.#environment, earlier, options, calledMs).finally(
          () => (turn.isOpen = false),
        );
        await commit(turn.calls);
      } catch (error) {
        for (const each of turn.calls) each.reject(error);
      }
      await earlier;
      if (this.#turns.get(key) === turn) this.#turns.delete(key);
    };
    this.#turns.set(key, turn);
    turn.done = run();
  }
}

function overlap(a: Bulk['keys'], b: Bulk['keys']): boolean {
  return !a || !b || [...a].some(key => b.has(key));
}

function canMerge<Step>(a: Call<Step>, b: Call<Step>): boolean {
  const { signal, timeoutMs, priority } = a.options;
  const isAlike =
    signal === b.options.signal &&
    timeoutMs === b.options.timeoutMs &&
    priority === b.options.priority;
  return a.isMergeable && b.isMergeable && a.commit === b.commit && isAlike;
}

/** Waits for a promise, unless the call's own signal or timeout ends it. */
async function mayStart(
  environment: Environment,
  promise: Promise<unknown>,
  { signal, timeoutMs }: StoreCallOptions,
  calledMs: number,
): Promise<void> {
  const leftMs = (timeoutMs ?? Infinity) - (environment.now() - calledMs);
  if (!signal && timeoutMs === undefined) await promise;
  else if (!(await within(environment, promise, leftMs, signal))) {
    throw new CollectionError(
      'timeout',
      `the write could not start within ${timeoutMs} ms: nothing was written`,
    );
  }
}

async function commit<Step>(calls: readonly Call<Step>[]): Promise<void> {
  const [first] = calls;
  if (!first) return;
  try {
    const results = await first.commit(
      calls.map(({ step }) => step),
      first.options,
    );
    for (const [at, result] of results.entries()) {
      if (result.status === 'fulfilled') calls[at]?.resolve(result.value);
      else calls[at]?.reject(result.reason);
    }
  } catch (error) {
    if (calls.length > 1 && REFUSALS.has(codeOf(error))) {
      for (const call of calls) await commit([call]);
    } else for (const call of calls) call.reject(error);
  }
}
