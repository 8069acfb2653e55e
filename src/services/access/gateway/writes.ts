import { asService } from '../../../kit/transactions.ts';
import type { Transaction, Value } from '../../../index.ts';
import {
  Receipts,
  type Failure,
  type RowStep,
  type SavedAction,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import {
  checkedWork,
  guarded,
  isTransient,
  readAhead,
  receiptsName,
  recordChanges,
  untrustedStep,
  applyStep,
  type RowChange,
} from '../../collections/remote/gateway-side.ts';
import { AccessError } from '../errors.ts';
import { unpack } from '../protocol/arguments.ts';
import type { CallOf, Decision, WireAction } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import { denied, publicFailure } from './failures.ts';
import { mayPass } from './rules.ts';
import type { Caller, Services } from './services.ts';

/** Actions run one after the other, each with reads of its own. */
const TIMEOUT_MS = 30_000;

export interface Outcome extends Decision {
  /** One for each committed action. */
  readonly results: readonly Value[];
  readonly changes: readonly RowChange[];
}

/** Receipts are named by the device of the proof, so no client can read or advance those of another. */
export function receiptsOf(device: string, browser: string): string {
  return receiptsName(`${device}/${browser}`);
}

/** Commits the first actions of one batch, or the rejection of the first, together with the receipt. */
export class BatchWriter {
  readonly #services: Services;
  readonly #caller: Caller;
  readonly #batch: CallOf<'send'>;
  /** Each row is validated once, so that all attempts write the same. */
  readonly #steps = new Map<WireAction, Promise<RowStep>>();
  /** The actions that have returned in the last attempt; null if it has run none. */
  #doneCount: number | null = null;

  constructor(services: Services, caller: Caller, batch: CallOf<'send'>) {
    this.#services = services;
    this.#caller = caller;
    this.#batch = batch;
  }

  /** Rejects only if nothing was decided, or the outcome is unknown. */
  async decide(): Promise<Outcome> {
    const { failure, actions: all, lineage } = this.#batch;
    if (lineage !== this.#caller.reading.lineage) {
      throw new AccessError('unreachable', 'the gateway is in another lineage');
    }
    if (failure) return this.#transact(all.slice(0, 1), failure);
    for (let actions = all; ;) {
      try {
        return await this.#transact(actions, null);
      } catch (error) {
        const doneCount = this.#doneCount;
        if (isTransient(error) || doneCount === null) throw error;
        if (actions.length === 1) {
          return this.#transact(actions, publicFailure(error, this.#services.reporter));
        }
        // Only an action that fails alone is rejected: the others may have filled the transaction.
        actions = actions.slice(0, doneCount < actions.length ? Math.max(doneCount, 1) : 1);
      }
    }
  }

  #transact(actions: readonly WireAction[], failure: Failure | null): Promise<Outcome> {
    const { ring, authority } = this.#services;
    const { device, reading, signal } = this.#caller;
    const { browser, lineage, doubted, person } = this.#batch;
    const work = async (tx: Transaction): Promise<Outcome> => {
      this.#doneCount = null;
      const partition = tx.partition(receiptsOf(device, browser));
      const [user, page] = await Promise.all([
        authority.userIn(tx, reading, device, this.#caller.user.id),
        partition.range({ limit: 1_000 }),
        failure ? undefined : this.#readAhead(tx, actions),
      ]);
      const receipts = new Receipts(page);
      const end = actions.findIndex(
        action => receipts.verdictOf(saved(action), doubted) !== 'open',
      );
      const open = end < 0 ? actions : actions.slice(0, end);
      const nothing = { isDenied: false, receipts: page.entries, results: [], changes: [] };
      if (open.length === 0) return nothing;
      if (user.level === 'visitor') return { ...nothing, isDenied: true };
      if (user.id !== person) {
        throw new AccessError('unreachable', 'the batch was sent for another user');
      }
      const receipt = receipts.after(lineage, open.map(saved), failure);
      partition.put(lineage, receipt); // First, so that it has room in the transaction.
      const changes = recordChanges(tx);
      const results: Value[] = [];
      for (const action of failure ? [] : open) {
        this.#doneCount = results.length;
        results.push(await this.#run(tx, action, user));
        this.#doneCount = results.length;
      }
      const others = page.entries.filter(([key]) => key !== lineage);
      return { isDenied: false, receipts: [...others, [lineage, receipt]], results, changes };
    };
    return asService(ring).transaction(work, { signal, timeoutMs: TIMEOUT_MS });
  }

  /** The write itself meets the same errors. */
  async #readAhead(tx: Transaction, actions: readonly WireAction[]): Promise<void> {
    const rows =
      this.#caller.user.level === 'visitor' ? [] : actions.filter(({ kind }) => kind === 'row');
    const read = async (action: WireAction): Promise<void> =>
      readAhead(
        this.#services.rules.collection(action.group).context,
        tx,
        await this.#stepOf(action),
      );
    await Promise.allSettled(rows.map(read));
  }

  #stepOf(action: WireAction): Promise<RowStep> {
    const { context } = this.#services.rules.collection(action.group);
    const step =
      this.#steps.get(action) ?? untrustedStep(context, { ...action, args: unpack(action.args) });
    this.#steps.set(action, step);
    return step;
  }

  /** Returns whether a deleted row existed, or an updated row if the user may read it. */
  async #run(tx: Transaction, action: WireAction, user: User): Promise<Value> {
    const { rules } = this.#services;
    if (action.kind === 'named') return this.#call(tx, action, user).then(() => null);
    const served = rules.collection(action.group);
    const rule = rules.rowRule(served, action.name, user);
    const step = await this.#stepOf(action);
    const result = await checkedWork(
      saved(action),
      own => applyStep(served.context, own, step),
      rule,
    )(tx);
    if (typeof result === 'boolean') return result;
    return action.name === 'update' && rule.isVisible(result as StoredRow)
      ? (result as StoredRow)
      : null;
  }

  async #call(tx: Transaction, action: WireAction, user: User): Promise<void> {
    const { rules } = this.#services;
    const { call, accepts, run } = rules.action(action.group, action.name, action.version);
    if (!mayPass(call, user) || user.id === null) throw denied();
    const result = await accepts['~standard'].validate(unpack(action.args));
    if (result.issues) {
      throw new AccessError(
        'invalid-argument',
        "the gateway's validator has refused the argument of the action",
      );
    }
    rules.check(call, user, { args: result.value });
    const context = { user: { id: user.id, level: user.level } };
    await guarded(
      saved(action),
      own => run(own, result.value, context),
      () => false,
    )(tx);
  }
}

function saved(action: WireAction): SavedAction {
  return { ...action, byteCount: 0 };
}
