import type { Environment, Tabring, Transaction } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { guarded } from '../../../kit/listeners.ts';
import { remember } from '../../../kit/lists.ts';
import { guardians, Scope, type CallGuard } from '../../../kit/transactions.ts';
import { Deferred, sleep } from '../../../kit/waiting.ts';
import { CollectionError } from '../../collections/remote/client-side.ts';
import { withFilter, within, type RowsFilter } from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';

/** How long a call waits for the actions that may have begun it. A transaction's turn lasts as long. */
const HOLD_MS = 5_000;

/** Enough microtasks for a result to pass through the application's helpers, and reach the action's next call. */
const REACTION_TICK_COUNT = 1_000;

/** An exposed action may never come again, so only this many are remembered. */
const EXPOSED_COUNT_MAX = 1_000;

/** The codes with which a signal or a timeout ends a call. */
const GIVING_UP = new Set<unknown>(['aborted', 'timeout']);

/** What an action may read. */
export interface Confinement {
  /** Hides rows from its calls through `in(tx)`. */
  readonly filter: RowsFilter;
  /** Whether a collection has rows that the filter may hide. A call without a name may use any collection. */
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
 * Browsers cannot tell in general which code has made a call, so this does not rely on it. The rules apply to each
 * read, write, transaction and subscription that uses a collection with groups (see `call-guards.ts`):
 *
 * 1. A call that the stack shows to be part of such an action is refused.
 * 2. Any other call does its work at once. It returns, or calls back, only when the runs that were under way at its
 *    start have ended. So none of them gets its rows. In a transaction, that applies to each step with such rows.
 * 3. After `HOLD_MS` the call returns anyway, and the remaining runs are *exposed*: their writes, results and errors
 *    are discarded.
 * 4. An exposed run that goes on in the very task in which the call returns has waited for it, and is rejected as in 1.
 *    Any other one may just be slow. It stays undecided, and its client sends it again.
 * 5. Calls wait for the whole of that next run. Otherwise a page that keeps reading would starve a slow action.
 * 6. If that run times out, and then goes on as in 4, the action is rejected when it comes again.
 */
export function runConfined<T>(
  ring: Tabring,
  action: ConfinedAction,
  work: () => T,
): Promise<Awaited<T>> {
  const known = guardians.get(ring);
  const runs = known instanceof ConfinedRuns ? known : new ConfinedRuns(ring);
  guardians.set(ring, runs);

  return runs.run(action, work);
}

/** The confined actions that are running in one ring. */
class ConfinedRuns {
  readonly #ring: Tabring;
  readonly #scope: Scope;
  readonly #runs = new Set<Run>();
  /** By their ids, the actions whose last run was exposed, oldest first. An error is a refusal that came after the timeout. */
  readonly #exposed = new Map<string, Error | null>();

  constructor(ring: Tabring) {
    this.#ring = ring;
    this.#scope = new Scope(ring);
  }

  async run<T>(action: ConfinedAction, work: () => T): Promise<Awaited<T>> {
    const refusal = this.#exposed.get(action.id);
    const run = new Run(action, this.#exposed.delete(action.id));
    if (refusal) throw refusal;

    const end = (): void => {
      this.#runs.delete(run);
      run.ended.reach();
    };
    this.#runs.add(run);
    // A function that hangs must not delay calls after its transaction has timed out.
    void run.tx.attempt?.ended.then(() => {
      run.hasTimedOut = this.#runs.has(run);
      end();
    });

    try {
      return await withFilter(run.tx, run.filter, () => this.#scope.run(work));
    } finally {
      end();
      if (run.hasTimedOut && run.refusal) this.#noteExposed(run, run.refusal);
      run.checkExposure();
    }
  }

  begin(): CallGuard | undefined {
    if (this.#runs.size === 0) return undefined;

    return new SuspectCall([...this.#runs], {
      environment: this.#ring.environment,
      isOfAction: this.#scope.isAround,
      onExposed: run => this.#noteExposed(run, null),
    });
  }

  #noteExposed({ id }: Run, refusal: Error | null): void {
    remember(this.#exposed, id, refusal, EXPOSED_COUNT_MAX);
  }
}

interface CallTerms {
  readonly environment: Environment;
  /** Whether the stack has shown that a confined action makes the call. */
  readonly isOfAction: boolean;
  onExposed(run: Run): void;
}

/** A call that has begun while confined actions were running. Any of them may have made it. */
class SuspectCall implements CallGuard {
  readonly #terms: CallTerms;
  /** The runs that were under way at its start, and have not ended. */
  readonly #runs: Set<Run>;
  /** The runs that must not get its outcome, each with a collection that is the reason. */
  readonly #suspects = new Map<Run, string | undefined>();

  constructor(runs: readonly Run[], terms: CallTerms) {
    this.#terms = terms;
    this.#runs = new Set(runs);

    for (const run of runs) {
      void run.ended.reached.then(() => {
        this.#runs.delete(run);
        this.#suspects.delete(run);
      });
    }
  }

  note(name: string | undefined): void {
    for (const run of this.#runsWithGroupsIn(name)) this.#suspects.set(run, name);
  }

  use(name: string | undefined): void {
    if (this.#terms.isOfAction && this.#runsWithGroupsIn(name).length > 0) throw outsideCall(name);

    this.note(name);
  }

  async run<T>(names: readonly (string | undefined)[], call: () => Promise<T>): Promise<T> {
    for (const name of names) this.use(name);

    let result: T;
    try {
      result = await call();
    } catch (error) {
      // An error may quote rows. One that only ends the caller's wait does not, and must be on time.
      if (!GIVING_UP.has(codeOf(error))) await this.#hold();
      throw error;
    }

    await this.#hold();
    return result;
  }

  relay<Args extends unknown[]>(
    callback: (...args: Args) => void,
    isActive: () => boolean,
  ): (...args: Args) => void {
    const tell = guarded(this.#terms.environment, callback);
    const waiting: Args[] = [];
    const flush = async (): Promise<void> => {
      // A call that is added during the wait may have rows of a further collection, so it gets a wait of its own.
      while (waiting.length > 0) {
        const due = [...waiting];
        await this.#hold();

        for (const args of due) if (isActive()) tell(...args);
        waiting.splice(0, due.length);
      }
    };

    return (...args) => {
      if (waiting.length === 0 && this.#suspects.size === 0) return callback(...args);

      waiting.push(args);
      if (waiting.length === 1) void flush();
    };
  }

  #runsWithGroupsIn(name: string | undefined): Run[] {
    return [...this.#runs].filter(run => run.confinement.hasGroups(name));
  }

  /** Resolves when the outcome may be passed on: each suspect has ended, or is exposed. */
  async #hold(): Promise<void> {
    const { environment, onExposed } = this.#terms;
    const waitFor = ({ ended, isRepeated }: Run): Promise<unknown> =>
      isRepeated ? ended.reached : within(environment, ended.reached, HOLD_MS);

    const awaited = [...this.#suspects].filter(([run]) => !run.isExposed);
    await Promise.all(awaited.map(([run]) => waitFor(run)));

    const hanging = awaited.filter(([run]) => run.hasTimedOut);
    if (this.#suspects.size === 0 && hanging.length === 0) return;

    // In a task of its own, nothing but this outcome can wake a run.
    await sleep(environment, 0);
    for (const [run, name] of hanging) void run.expose(name);
    for (const [run, name] of this.#suspects) {
      onExposed(run);
      void run.expose(name);
    }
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
  /** Whether its transaction has ended before its function. */
  hasTimedOut = false;
  /** What the run ends with, whatever its function does. */
  #failure: Error | null = null;
  /** The refusal of the call that is returning in this task. */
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

  /** Set if the run has gone on in the task in which a call has returned. */
  get refusal(): Error | null {
    return this.#refusal ?? (this.#failure instanceof CollectionError ? this.#failure : null);
  }

  readonly filter: RowsFilter = (context, rows) => {
    this.#onStep();
    return this.confinement.filter(context, rows);
  };

  /** A call that this run may have begun returns now. */
  async expose(name: string | undefined): Promise<void> {
    this.#failure ??= new AccessError(
      'unreachable',
      `an action is repeated, because it was still running ${HOLD_MS} ms after a use of ${name ?? 'rows'} without in(tx), which may be its own`,
    );
    // The reason of an `abort` would replace that failure, and could quote the rows.
    this.tx.abort = reason => {
      throw reason;
    };

    this.#refusal = outsideCall(name);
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

function outsideCall(name: string | undefined): CollectionError {
  const advice = name === undefined ? '' : `use ${name}.in(tx), or `;
  return new CollectionError(
    'invalid-argument',
    `an action with a group has used ${name ?? 'rows'} outside its transaction, where the rows of other groups are not hidden: ${advice}give its rule reads: 'all' and check the groups in the action`,
  );
}
