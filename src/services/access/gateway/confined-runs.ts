import type { Tabring, Transaction } from '../../../index.ts';
import { Scope } from '../../../kit/transactions.ts';
import { Deferred, sleep } from '../../../kit/waiting.ts';
import { CollectionError } from '../../collections/remote/client-side.ts';
import {
  readGuards,
  withFilter,
  within,
  type ReadGuard,
  type RowsFilter,
} from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';

/** How long a read waits for the actions that may have begun it. A transaction's turn lasts as long. */
const HOLD_MS = 5_000;

/** Enough microtasks for a result to pass through the application's helpers, and reach the action's next call. */
const REACTION_TICK_COUNT = 1_000;

/** An exposed action may never come again, so only this many are remembered. */
const EXPOSED_COUNT_MAX = 1_000;

/** What an action may read. */
export interface Confinement {
  /** Hides rows from its calls through `in(tx)`. */
  readonly filter: RowsFilter;
  /** Whether a collection has rows that the filter may hide. A read without a name may be of any collection. */
  hasGroups(name: string | undefined): boolean;
}

export interface ConfinedAction {
  /** The same in each run of one call. */
  readonly id: string;
  readonly tx: Transaction;
  readonly confinement: Confinement;
}

/**
 * Runs an action that may read only its caller's groups. It fails if it may have got rows without `in(tx)`.
 * Browsers cannot tell in general which code has made a call, so this does not rely on it:
 *
 * 1. A read that the stack shows to be part of such an action is refused.
 * 2. Any other read of a collection with groups returns only when the runs that were under way at its start have ended.
 *    So none of them gets its rows. The page's own reads are only delayed.
 * 3. After `HOLD_MS` the read returns anyway, and the remaining runs are *exposed*: their writes, results and errors
 *    are discarded.
 * 4. An exposed run that goes on in the very task in which the read returns has waited for it, and is rejected as in 1.
 *    Any other one may just be slow. It stays undecided, and its client sends it again.
 * 5. Reads wait for the whole of that next run. Otherwise a page that keeps reading would starve a slow action.
 */
export function runConfined<T>(
  ring: Tabring,
  action: ConfinedAction,
  work: () => T,
): Promise<Awaited<T>> {
  const known = readGuards.get(ring);
  const runs = known instanceof ConfinedRuns ? known : new ConfinedRuns(ring);
  readGuards.set(ring, runs);

  return runs.run(action, work);
}

/** The confined actions that are running in one ring. */
class ConfinedRuns implements ReadGuard {
  readonly #ring: Tabring;
  readonly #scope: Scope;
  readonly #runs = new Set<Run>();
  /** The ids of the actions whose last run was exposed, oldest first. */
  readonly #exposed = new Set<string>();

  constructor(ring: Tabring) {
    this.#ring = ring;
    this.#scope = new Scope(ring);
  }

  async run<T>(action: ConfinedAction, work: () => T): Promise<Awaited<T>> {
    const run = new Run(action, this.#exposed.delete(action.id));
    const end = (): void => {
      this.#runs.delete(run);
      run.ended.reach();
    };
    this.#runs.add(run);
    // A function that hangs must not delay reads after its transaction has timed out.
    void run.tx.attempt?.ended.then(end);

    try {
      return await withFilter(run.tx, run.filter, () => this.#scope.run(work));
    } finally {
      end();
      run.checkExposure();
    }
  }

  guard<T>(name: string | undefined, read: () => Promise<T>): Promise<T> {
    const suspects = [...this.#runs].filter(run => run.confinement.hasGroups(name));
    if (suspects.length === 0) return read();
    if (this.#scope.isAround) return Promise.reject(outsideRead(name));

    return this.#hold(suspects, name, read());
  }

  async #hold<T>(suspects: Run[], name: string | undefined, reading: Promise<T>): Promise<T> {
    const { environment } = this.#ring;
    const running = (): Run[] => suspects.filter(run => this.#runs.has(run));
    const result = await reading;

    const waitFor = ({ ended, isRepeated }: Run): Promise<unknown> =>
      isRepeated ? ended.reached : within(environment, ended.reached, HOLD_MS);
    await Promise.all(running().flatMap(run => (run.isExposed ? [] : waitFor(run))));
    if (running().length === 0) return result;

    // In a task of its own, nothing but this result can wake a run.
    await sleep(environment, 0);
    for (const run of running()) {
      this.#noteExposed(run);
      void run.expose(name);
    }
    return result;
  }

  #noteExposed({ id }: Run): void {
    this.#exposed.add(id);

    const [oldest = id] = this.#exposed;
    if (this.#exposed.size > EXPOSED_COUNT_MAX) this.#exposed.delete(oldest);
  }
}

/** One run of an action's function. */
class Run {
  readonly id: string;
  readonly tx: Transaction;
  readonly confinement: Confinement;
  /** Whether the run before it was exposed. */
  readonly isRepeated: boolean;
  readonly ended = new Deferred<void>();
  /** What the run ends with, whatever its function does. */
  #failure: Error | null = null;
  /** The refusal of the read that is returning in this task. */
  #refusal: Error | null = null;

  constructor({ id, tx, confinement }: ConfinedAction, isRepeated: boolean) {
    this.id = id;
    this.isRepeated = isRepeated;
    this.tx = tx;
    this.confinement = confinement;
  }

  get isExposed(): boolean {
    return this.#failure !== null;
  }

  readonly filter: RowsFilter = (context, rows) => {
    this.#onStep();
    return this.confinement.filter(context, rows);
  };

  /** A read that this run may have begun returns now. */
  async expose(name: string | undefined): Promise<void> {
    this.#failure ??= new AccessError(
      'unreachable',
      `an action is repeated, because it was still running ${HOLD_MS} ms after a read of ${name ?? 'the history'} without in(tx), which may be its own`,
    );
    // The reason of an `abort` would replace that failure, and could quote the rows.
    this.tx.abort = reason => {
      throw reason;
    };

    this.#refusal = outsideRead(name);
    for (let count = 0; count < REACTION_TICK_COUNT; count++) await Promise.resolve();
    this.#refusal = null;
  }

  /** Call it when the function has ended. Throws if the run is exposed. */
  checkExposure(): void {
    this.#onStep();
    if (this.#failure) throw this.#failure;
  }

  #onStep(): void {
    this.#failure = this.#refusal ?? this.#failure;
  }
}

function outsideRead(name: string | undefined): CollectionError {
  const advice = name === undefined ? '' : `use ${name}.in(tx), or `;
  return new CollectionError(
    'invalid-argument',
    `an action with a group has read ${name ?? 'the history'} outside its transaction, where the rows of other groups are not hidden: ${advice}give its rule reads: 'all' and check the groups in the action`,
  );
}
