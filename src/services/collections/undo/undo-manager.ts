import type { Environment } from '../../../index.ts';
import { Handle } from '../../../kit/closing.ts';
import { codeOf } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { asService, checkNesting, reportOutsideWrite } from '../../../kit/transactions.ts';
import type { WaitOptions } from '../../../kit/waiting.ts';
import { trackWrite } from '../../../kit/writes.ts';
import { firstRunOf, type ActionCall } from '../local/offline/actions.ts';
import { withEngine } from '../local/offline/on-demand.ts';
import { checks } from '../model/errors.ts';
import { environmentOf, observeState, type BackgroundOptions } from '../support/environment.ts';
import {
  effective,
  inverse,
  recordChanges,
  storesWithUndo,
  type RowChange,
} from '../support/row-changes.ts';
import {
  callOptions,
  checkStore,
  leftSignal,
  type PartitionStore,
  type StoreCallOptions,
  type StoreTransaction,
} from '../support/store.ts';
import { inTime } from '../support/waiting.ts';
import { applyChanges } from './apply-changes.ts';

const STEPS_MAX = 100;

/** Trying again would not help: the step is given up, so that those before it can be undone. */
const FINAL_CODES = new Set<unknown>([
  'changed',
  'duplicate',
  'invalid-argument',
  'invalid-row',
  'not-found',
  'overlap',
  'referenced',
]);

/** Options of `UndoManager`. */
export interface UndoOptions extends BackgroundOptions {
  /** The number of steps to keep; older ones are dropped. Default 100. */
  readonly steps?: number;
}

/** An immutable snapshot of what an `UndoManager` can do. */
export interface UndoState {
  /** Whether there is a step to undo. */
  readonly canUndo: boolean;
  /** Whether there is a step to redo. */
  readonly canRedo: boolean;
}

interface Step {
  /** Counts the recorded steps. */
  readonly number: number;
  changes: readonly RowChange[];
  /**
   * If an action has made the changes, undo and redo go through the outbox too, and this is the id of the last of them.
   * Its commit may delete or overwrite other data than `changes` names.
   */
  actionId: string | null;
}

/** An undo or redo that is in the outbox. */
interface Move {
  readonly step: Step;
  /** The step before it. */
  readonly former: Step;
  /** The id of its action. */
  readonly id: string;
  readonly from: Step[];
  readonly to: Step[];
  /** The number of steps that had been recorded. */
  readonly stepCount: number;
}

/**
 * Undo and redo for this tab's changes to rows. One `transaction` is one step. An undo is an ordinary write, and keeps
 * later changes to other fields.
 *
 * Calls take effect in call order.
 */
export class UndoManager extends Handle {
  readonly #store: PartitionStore;
  readonly #stepCountMax: number;
  readonly #environment: Environment;
  readonly #listeners: Listeners;
  readonly #done: Step[] = [];
  readonly #undone: Step[] = [];
  #stepCount = 0;
  #state: UndoState = { canUndo: false, canRedo: false };
  /** Resolves when all calls so far are over. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(ring: PartitionStore, { steps = STEPS_MAX, onError }: UndoOptions = {}) {
    super();
    this.#store = checkStore(ring);
    storesWithUndo.add(this.#store);
    this.#environment = environmentOf(ring, { onError });
    this.#listeners = new Listeners(this.#environment);
    this.#stepCountMax = checks.integer('steps', steps, [1, Infinity]);
  }

  /** The current snapshot. Each change creates a new object. */
  get state(): UndoState {
    return this.#state;
  }

  /**
   * Runs `ring.transaction` and records its changes to rows as one step: `undo.transaction(tx =>
   * tasks.in(tx).update(id, changes))`.
   */
  transaction<T>(
    work: (transaction: StoreTransaction) => Promise<T>,
    options: StoreCallOptions = {},
  ): Promise<T> {
    const checked = checkNesting(this.#store, work);
    return this.#inTurn(() => this.#record(async tx => checked(tx), callOptions(options)), options);
  }

  /**
   * Records the changes of an action as one step: `undo.action(board.move(card))`. Resolves when the action is saved.
   * Undo and redo of the step go through the outbox. If the action fails on the local rows, its changes are unknown,
   * and it cannot be undone.
   */
  async action(call: ActionCall, options: WaitOptions = {}): Promise<void> {
    const run = firstRunOf(call);
    // The action is saved even if the caller gives up, so the step is recorded in any case.
    const recorded = this.#inTurn(async () => {
      const { id, changes } = await run;
      this.#add(changes, id);
    }, {});
    await inTime(this.#environment, recorded, options);
  }

  #inTurn<T>(work: () => Promise<T>, options: WaitOptions): Promise<T> {
    const result = inTime(this.#environment, this.#last, options).then(work);
    // Without their results, which would have those of all before in them.
    this.#last = Promise.allSettled([this.#last, result]).then(() => {});
    return trackWrite(this.#store, result);
  }

  /**
   * Undoes the last step. Returns false if there is none. If a field that the step set has been changed again, the call
   * rejects with `changed`, writes nothing and drops the step. After `check-failed` the step stays, for another try.
   */
  undo(options: StoreCallOptions = {}): Promise<boolean> {
    reportOutsideWrite('undo');
    return this.#move(this.#done, this.#undone, inverse, options);
  }

  /** Redoes the last undone step. Returns false if there is none; a new step clears them. Rejects as `undo` does. */
  redo(options: StoreCallOptions = {}): Promise<boolean> {
    reportOutsideWrite('redo');
    return this.#move(this.#undone, this.#done, step => step, options);
  }

  /** Calls back with `state`: at once, and when it changes. Returns an unsubscribe function. */
  observe(observer: (state: UndoState) => void): () => void {
    return observeState(this, this.#environment, observer, () => this.#state);
  }

  /** Like `observe`, but without the first call and without an argument. */
  listen(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  async #record<T>(
    work: (transaction: StoreTransaction) => Promise<T>,
    options: StoreCallOptions,
  ): Promise<T> {
    let changes: readonly RowChange[] = [];
    try {
      const result = await asService(this.#store).transaction(tx => {
        changes = recordChanges(tx); // Of the last attempt: what the others have done is not written.
        return work(tx);
      }, options);
      this.#add(changes);
      return result;
    } catch (error) {
      // It may have been written. If not, undoing it does nothing.
      if (codeOf(error) === 'outcome-unknown') this.#add(changes);
      throw error;
    }
  }

  #add(changes: readonly RowChange[], actionId: string | null = null): void {
    const step = { number: this.#stepCount + 1, changes: effective(changes), actionId };
    if (step.changes.length === 0) return;
    this.#stepCount = step.number;
    this.#undone.length = 0;
    this.#done.push(step);
    if (this.#done.length > this.#stepCountMax) this.#done.shift();
    this.#tell();
  }

  #move(
    from: Step[],
    to: Step[],
    changesOf: (changes: Step['changes']) => Step['changes'],
    options: StoreCallOptions,
  ): Promise<boolean> {
    return this.#inTurn(async () => {
      const step = from.at(-1);
      if (!step) {
        leftSignal(this.#store)?.throwIfAborted();
        return false;
      }
      const drop = (): void => {
        from.pop();
        this.#tell();
      };
      try {
        const changes = changesOf(step.changes);
        const { actionId } = step;
        if (actionId !== null) {
          const { id, shown, committed } = await withEngine(this.#store, engine =>
            engine.applyChanges(changes, actionId, options),
          );
          const move = { step, former: { ...step }, id, from, to, stepCount: this.#stepCount };
          step.changes = changesOf(shown);
          step.actionId = id;
          committed.catch((error: unknown) => {
            this.#last = this.#last.then(() => this.#onRejected(move, error));
          });
        } else await applyChanges(this.#store, changes, callOptions(options));
      } catch (error) {
        if (FINAL_CODES.has(codeOf(error))) drop();
        throw error;
      }
      to.push(step);
      drop();
      return true;
    }, options);
  }

  /** An undo or redo that the outbox had taken was rejected. Its step is treated as if the call had been refused at once. */
  #onRejected({ step, former, id, from, to, stepCount }: Move, error: unknown): void {
    const code = codeOf(error);
    const hasMovedAgain = step.actionId !== id;
    if (hasMovedAgain || code === 'outcome-unknown') return;

    if (to.includes(step)) to.splice(to.indexOf(step), 1);

    // A new step clears the steps to redo.
    const isUndo = from === this.#done;
    if (!FINAL_CODES.has(code) && (isUndo || stepCount === this.#stepCount)) {
      from.push(Object.assign(step, former));
      from.sort((a, b) => (isUndo ? a.number - b.number : b.number - a.number));
      if (from.length > this.#stepCountMax) from.shift();
    }
    this.#tell();
  }

  #tell(): void {
    const state = { canUndo: this.#done.length > 0, canRedo: this.#undone.length > 0 };
    if (state.canUndo === this.#state.canUndo && state.canRedo === this.#state.canRedo) return;
    this.#state = state;
    this.#listeners.emit();
  }
}
