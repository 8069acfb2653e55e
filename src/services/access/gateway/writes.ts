import type { Transaction, Value } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import {
  idOf,
  needsNewPage,
  Receipts,
  type RowStep,
  type SavedAction,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import {
  applyStep,
  cascadeOnlyAsDeclared,
  commitBatch,
  guarded,
  historians,
  packResult,
  readAhead,
  recordChanges,
  RESULT_LIMIT,
  untrustedStep,
  withIds,
  type ActionWork,
  type RowChange,
} from '../../collections/remote/gateway-side.ts';
import { AccessError, Refusal } from '../errors.ts';
import { unpack } from '../protocol/arguments.ts';
import type { CallOf, Decision, WireAction } from '../protocol/frames.ts';
import { guardAttachments } from './attachments/on-demand.ts';
import { checkedWork } from './checked-work.ts';
import { runConfined } from './confined-runs.ts';
import { isPerson, type User } from '../protocol/levels.ts';
import { DeviceReceipts, forClient } from './device-receipts.ts';
import {
  checkFailure,
  denied,
  isRefusedFile,
  isStoreFull,
  publicFailure,
  UnknownField,
} from './failures.ts';
import { mayPass, mayWrite, ruleUser, type ServedAction } from './rules.ts';
import type { Caller, Services } from './services.ts';

/** The collections for which a dropped field was reported. A client must not be able to flood the log. */
const reported = new WeakSet<object>();

/** The action of each link whose last batch was not decided, and how often in a row. */
const stalled = new WeakMap<Caller, { readonly id: string; readonly count: number }>();

export interface Outcome extends Decision {
  /** One for each committed action. */
  readonly results: readonly Value[];
  readonly changes: readonly RowChange[];
}

/** Runs one batch of a client under the rules. */
export class BatchWriter {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #batch: CallOf<'send'>;
  /** Each row is validated once, so that all attempts write the same. */
  readonly #steps = new Map<WireAction, Promise<RowStep>>();
  /** The action that the latest attempt has reached last, if its code was called. */
  #called: WireAction | null = null;

  constructor(services: Services, caller: Caller, batch: CallOf<'send'>) {
    this.#services = services;
    this.#caller = caller;
    this.#batch = batch;
  }

  /** Rejects only if nothing was decided, or the outcome is unknown. */
  async decide(): Promise<Outcome> {
    const { device, reading, user } = this.#caller;
    if (this.#batch.lineage !== reading.lineage) {
      throw new AccessError('unreachable', 'the gateway is in another lineage');
    }
    const receipts = new DeviceReceipts(device, this.#batch);
    if (!isPerson(user) && !isPerson(await this.#caller.confirm())) {
      return this.#deny(receipts);
    }
    const again = (error: unknown): Promise<Outcome> =>
      isStoreFull(error) ? this.#commit(receipts, true) : Promise.reject(error);
    return this.#commit(receipts)
      .catch(again)
      .catch((error: unknown) => {
        this.#reportStall(error);
        throw error;
      });
  }

  /** Needs no transaction: the device was never admitted, or its removal has made its receipts final. */
  async #deny(own: DeviceReceipts): Promise<Outcome> {
    const entries = await this.#caller.inTurn(() => own.read(this.#services.ring));
    const { actions, doubted } = this.#batch;
    const verdict = new Receipts({ entries, next: null }).verdictOf(
      actions[0] as WireAction,
      doubted,
    );
    return { isDenied: verdict === 'open', receipts: entries, results: [], changes: [] };
  }

  async #commit(receipts: DeviceReceipts, isFull = false): Promise<Outcome> {
    const { ring, authority, reporter } = this.#services;
    const { device, reading, signal } = this.#caller;
    const { person } = this.#batch;
    const { caller, ...decided } = await commitBatch(this.#batch, {
      store: ring,
      signal,
      receipts,
      begin: async (tx, actions) => {
        this.#called = null;
        cascadeOnlyAsDeclared(tx);
        const [user] = await Promise.all([
          authority.userIn(tx, reading, device, this.#caller.user.id),
          this.#readAhead(tx, actions),
        ]);
        guardAttachments(this.#services, this.#caller, { tx, user, isFull });
        return { user, changes: recordChanges(tx) };
      },
      admits: ({ user }) => {
        if (!isPerson(user) || user.id === person) return isPerson(user);
        throw new AccessError('unreachable', 'the batch was sent for another user');
      },
      run: (tx, action, writer, keep) => this.#run(tx, action, writer, keep),
      isVisible: ({ user }, collection, row) => this.#services.rules.mayRead(collection, user, row),
      failureOf: error => {
        const isOutdated = needsNewPage(error) || error instanceof UnknownField;
        // Only the first action of a batch is ever rejected.
        if (isOutdated && this.#batch.actions[0]?.canWait) throw error;
        const refusal = checkFailure(error, (collection, row) =>
          this.#services.rules.mayRead(collection, this.#caller.user, row),
        );
        if (refusal) return refusal;
        // Neither a refusal nor a row that was replaced since its author saw it is a mistake of the action.
        const isMistake =
          this.#called !== null &&
          !(error instanceof Refusal || isRefusedFile(error)) &&
          codeOf(error) !== 'depends-on-rejected';
        if (isMistake) reporter.reportError(error);
        return publicFailure(error, isMistake ? { reportError: () => {} } : reporter, {
          isOfWrite: true,
        });
      },
    });
    stalled.delete(this.#caller);
    return { ...decided, receipts: forClient(decided.receipts), changes: caller.changes };
  }

  /** The client repeats an action that was not decided, so its error is reported once. One timeout says nothing yet. */
  #reportStall(error: unknown): void {
    if (!this.#called || this.#caller.signal.aborted) return;
    const id = idOf(this.#called);
    const before = stalled.get(this.#caller);
    const count = before?.id === id ? before.count + 1 : 1;
    stalled.set(this.#caller, { id, count });
    if (count === (needsNewPage(error) ? 1 : 2)) this.#services.reporter.reportError(error);
  }

  /** The write itself meets the same errors. */
  async #readAhead(tx: Transaction, actions: readonly WireAction[]): Promise<void> {
    const read = async (action: WireAction): Promise<void> => {
      const served = this.#services.rules.collection(action.group);
      if (!mayWrite(served, action.name, this.#caller.user)) return;
      await readAhead(served.context, tx, await this.#stepOf(action));
    };
    await Promise.allSettled(actions.filter(({ kind }) => kind === 'row').map(read));
  }

  #stepOf(action: WireAction): Promise<RowStep> {
    const { context } = this.#services.rules.collection(action.group);
    const step =
      this.#steps.get(action) ??
      untrustedStep(
        context,
        { ...action, args: unpack(action.args), stored: unpack(action.stored) },
        path => {
          const error = new UnknownField(context.name, path);
          if (action.ignored) throw error;
          // The client's own validator may leave it out, too, so the write goes on.
          if (!reported.has(context)) this.#services.reporter.reportError(error);
          reported.add(context);
        },
      );
    this.#steps.set(action, step);
    return step;
  }

  /** Returns whether a deleted row existed, or an updated row if the user may read it. */
  async #run(
    tx: Transaction,
    action: WireAction,
    { user, changes }: { readonly user: User; readonly changes: readonly RowChange[] },
    keep: (result: Value) => void,
  ): Promise<Value> {
    const { ring, rules } = this.#services;
    historians.get(ring)?.begin(tx, { ...action, by: [user.id ?? '', action.atMs] });
    const count = changes.length;
    const check = (served: ServedAction | null): Promise<void> =>
      rules.checkChanges(tx, changes.slice(count), user, served);
    this.#called = null;
    // Awaited, so that the stack trace shows the transaction to a write that lacks `in(tx)`.
    if (action.kind === 'named') {
      const result = await this.#call(tx, action, user, check);
      if (result !== undefined) keep(result);
      return null;
    }
    const served = rules.collection(action.group);
    const rule = rules.rowRule(served, action.name, user);
    const step = await this.#stepOf(action);
    const result = await checkedWork(
      saved(action),
      own => applyStep(served.context, own, step),
      rule,
    )(tx);
    await check(null);
    if (typeof result === 'boolean') return result;
    return action.name === 'update' && rule.isVisible(result as StoredRow)
      ? (result as StoredRow)
      : null;
  }

  /** Returns the packed result, if the rule lets the caller have it. */
  async #call(
    tx: Transaction,
    action: WireAction,
    user: User,
    check: (served: ServedAction) => Promise<void>,
  ): Promise<Value | undefined> {
    const { ring, rules } = this.#services;
    const served = rules.action(action.group, action.name, action.version);
    const { group, call, accepts, returns, reads, run } = served;
    if (!mayPass(call, user, group) || user.id === null) throw denied();
    const result = await accepts['~standard'].validate(unpack(action.args));
    if (result.issues) {
      throw new AccessError(
        'invalid-argument',
        "the gateway's validator has refused the argument of the action",
      );
    }
    rules.checkCall({ call, group }, user, result.value);
    const context = { user: ruleUser(user) };
    this.#called = action;
    const work: ActionWork = async own => {
      const start = () =>
        run(withIds(own, saved(action), this.#caller.device), result.value, context);
      const value = await (group !== undefined && reads !== 'all'
        ? runConfined(
            ring,
            {
              id: `${this.#caller.device}/${idOf(action)}`,
              tx: own,
              confinement: rules.ownGroups(user),
            },
            start,
          )
        : start());
      // Here, because `guarded` may then give a creation id to a row that the action has only read.
      await check(served);
      return value;
    };
    const returned = await guarded(saved(action), work, () => false)(tx);
    if (!returns || returned === undefined) return undefined;
    const packed = packResult(returned);
    if (packed !== undefined) return packed;
    throw new AccessError(
      'invalid-argument',
      `the result of ${action.group}.${action.name} ${RESULT_LIMIT}`,
    );
  }
}

function saved(action: WireAction): SavedAction {
  return { ...action, byteCount: 0 };
}
