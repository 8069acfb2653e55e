import { kindOf } from '../../../../kit/checks.ts';
import { beginCall, reportOutsideWrite } from '../../../../kit/transactions.ts';
import { trackWrite } from '../../../../kit/writes.ts';
import { checks, invalid } from '../../model/errors.ts';
import { copyInput } from '../../model/input.ts';
import type { RowChange } from '../../support/row-changes.ts';
import { checkStore, type PartitionStore } from '../../support/store.ts';
import type { ActionGroup } from './outbox/catalog.ts';
import type { ActionFunction, ActionTransaction } from './disk/contract.ts';
import { isInDraft, isReopened } from './copy/drafting.ts';
import { loadedEngine, reportOffline, withEngine } from './on-demand.ts';
import { noticed } from './noticed-promise.ts';

/** The result of calling an action. */
// oxlint-disable-next-line typescript/no-explicit-any -- A call with any result must fit the plain `ActionCall`.
export interface ActionCall<Result = any> {
  /** Resolves when the action is in the outbox on disk. If it rejects, the action will never run. */
  readonly saved: Promise<void>;
  /**
   * Resolves to what the committed run has returned, and rejects when the action is rejected. If you neither handle it
   * nor observe the outbox, a rejection goes to `onError`, also after a reload. A result is plain data of at most 16 KiB. A client
   * gets undefined unless the gateway's rule has `returns: true`.
   */
  readonly committed: Promise<Result>;
}

/** The callable form of action functions: without their transaction. */
export type Actions<Functions> = {
  readonly [Name in keyof Functions]: Functions[Name] extends (
    tx: ActionTransaction,
    ...args: infer Args
  ) => infer Result
    ? (
        ...args: Args extends [infer First, unknown] ? [args: First] : Args
      ) => ActionCall<Awaited<Result>>
    : never;
};

/** Options of `actions`. */
export interface ActionsOptions {
  /** Raise it when the arguments change. A tab runs only the stored actions whose version it defines. Default 0. */
  readonly version?: number;
}

/** The definition of each callable action. */
export const definitions = /* @__PURE__ */ new WeakMap<
  object,
  { readonly store: PartitionStore; readonly group: ActionGroup; readonly name: string }
>();

/** What an action has changed in the local rows. */
export interface FirstRun {
  readonly id: string;
  readonly changes: readonly RowChange[];
}

const firstRuns = new WeakMap<ActionCall, Promise<FirstRun>>();

/**
 * Defines named actions. A call shows its effect on offline collections at once, is saved in the outbox, and runs in
 * a transaction when there is a majority. Define actions when the page starts, so that it sends those of earlier visits.
 *
 * @example
 * ```ts
 * import { actions } from 'tabring/collections';
 *
 * const board = actions(ring, 'board', {
 *   async finish(tx, { id }: { id: string }) {
 *     const task = await tasks.in(tx).get(id);
 *     if (task?.done) throw new Error('this task is already done');
 *     await tasks.in(tx).update(id, { done: true });
 *   },
 * });
 * await board.finish({ id: 'rent' }).saved; // It is in the outbox, and may still be rejected.
 * ```
 */
export function actions<
  // oxlint-disable-next-line typescript/no-explicit-any -- Unannotated arguments are usable only as `any`.
  Functions extends Readonly<Record<string, ActionFunction<any>>>,
>(
  ring: PartitionStore,
  name: string,
  functions: Functions,
  { version = 0 }: ActionsOptions = {},
): Actions<Functions> {
  checkStore(ring);
  checkActions(name, functions);
  checks.integer('version', version, [0, Number.MAX_SAFE_INTEGER]);
  const group = { name, version, functions };
  if (!isReopened(ring, ['actions', name, version])) {
    withEngine(ring, engine => engine.define(group)).catch((error: unknown) =>
      reportOffline(ring, error),
    );
  }
  const call = (action: string, args: unknown): ActionCall => {
    if (ring.isInTransaction || isInDraft()) {
      throw invalid(`${name}.${action} cannot be called in a transaction, which may run again`);
    }
    // A client has no transactions, but its page may have a ring.
    if (ring.isInTransaction === undefined) reportOutsideWrite(`${name}.${action}`);
    const own = copyOf(args);
    // The outbox tracks the action once its code is loaded.
    const ticket = trackWrite(
      ring,
      withEngine(ring, engine => engine.call(group, action, own)),
    );
    const outcome = ticket.then(({ committed }) => committed);
    const handle = async (): Promise<void> => {
      const id = await (await ticket).id;
      const endHandling = loadedEngine(ring)?.handle(id);
      await outcome;
      endHandling?.();
    };

    // The action may read any collection, and so may its first run, whose error rejects `saved`.
    const guard = beginCall(ring);
    const guarded = <T>(promise: Promise<T>): Promise<T> =>
      guard?.run([undefined], () => promise) ?? promise;
    const saving = ticket.then(({ saved }) => saved);
    const commit = noticed(guarded(outcome), () => void handle().catch(() => {})); // The caller gets that error.
    const result: ActionCall = {
      saved: saving.then(
        () => {},
        () => guarded(saving).then(() => {}),
      ),
      get committed() {
        result.saved.catch(() => {}); // This caller gets the same error here.
        return commit;
      },
    };
    const recorded = ticket.then(async ({ id, saved }) => ({
      changes: (await saved).changes,
      id: await id,
    }));
    recorded.catch(() => {}); // As above.
    firstRuns.set(result, recorded);
    return result;
  };
  const calls = Object.keys(functions).map(action => {
    const callable = (args: unknown): ActionCall => call(action, args);
    definitions.set(callable, { store: ring, group, name: action });
    return [action, callable];
  });
  return Object.fromEntries(calls) as Actions<Functions>;
}

/** Rejects as `saved` does. */
export function firstRunOf(call: ActionCall): Promise<FirstRun> {
  const recorded = firstRuns.get(call);
  if (!recorded) throw invalid(`expected the result of calling an action, got ${kindOf(call)}`);
  call.saved.catch(() => {}); // The caller gets the same error.
  return recorded;
}

function checkActions(name: unknown, functions: unknown): void {
  if (typeof name !== 'string' || name === '') {
    throw checks.refusal('the name of a group of actions', 'a non-empty string', name);
  }
  const isObject = typeof functions === 'object' && functions !== null;
  if (!isObject || Object.values(functions).some(each => typeof each !== 'function')) {
    throw invalid('actions must be an object of functions, such as { async book(tx, args) { … } }');
  }
}

/** The caller may reuse its object while the call waits. */
function copyOf(args: unknown): unknown {
  try {
    return structuredClone(copyInput(args));
  } catch (error) {
    throw invalid(`the argument of an action must be plain data: ${String(error)}`);
  }
}
