import { TabringError } from '../../core/kernel/errors.ts';
import { addTo, removeFrom } from '../../core/kernel/machine.ts';
import { PLAN_ITEMS_MAX } from '../../core/replication/locks/plan.ts';
import { EARLIER_MAX } from '../../core/replication/locks/written.ts';
import { SHARED_BYTES_MAX } from '../../core/transaction/shared-plans.ts';
import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import { Deferred } from '../../runtime/wait.ts';
import { giveUpAfter } from '../calls/give-up.ts';
import { nameOfRead, readOf, type KnownReads } from './known-reads.ts';
import type { Reading, Result, TransactionCall, TransactionRun } from './transaction-run.ts';

/** A slower function takes a turn of its own, and a chain waits this long for all of its functions. */
const CHAIN_MS = 1_000;

/** Ends a run in place of `TransactionRun.finish`. */
export type Finish = (run: TransactionRun, result: Result<unknown>) => Promise<boolean>;

type ChainPlace = Reading & { readonly finish: Finish };

type Follower = {
  readonly call: TransactionCall;
  /** Settles when its own turn has come, or its wait has failed. */
  readonly until: Promise<unknown>;
  /** Its run does not fit into a chain, so further ones would be wasted, too. */
  onUnfit(): void;
};

type Waiting = Follower & { readonly seat: Deferred<ChainPlace | null> };

/** The key of a run that has read and written this key, and has otherwise only read keys. Null for any other run. */
export function chainKeyOf(items: readonly CommitItem[], workMs: number): string | null {
  const { key = null, base = null } = items.find(({ value }) => value !== undefined) ?? {};
  return key !== null && base !== null && workMs < CHAIN_MS && fitsChain(items, key) ? key : null;
}

function fitsChain(items: readonly CommitItem[], key: string): boolean {
  return items.every(
    one => (one.value === undefined || one.key === key) && !one.ranges && one.content === undefined,
  );
}

const chainsOfTabs = new WeakMap<object, Chains>();

/**
 * Lets the transactions of one tab that wait to change the same key share a turn. The first one leads: after its own
 * function, the others run one after the other, each on the value of the one before. All values are committed
 * together, each as a version.
 */
export class Chains {
  readonly #waiting = new Map<string, Set<Waiting>>();

  static of(tab: object): Chains {
    const chains = chainsOfTabs.get(tab) ?? new Chains();
    chainsOfTabs.set(tab, chains);
    return chains;
  }

  /** Resolves to a seat in the chain of another transaction, or to null when the follower's own wait has ended. */
  async wait(key: string, follower: Follower): Promise<ChainPlace | null> {
    const waiting = { ...follower, seat: new Deferred<ChainPlace | null>() };
    const leave = (): void => {
      removeFrom(this.#waiting, key, waiting);
      waiting.seat.reach(null);
    };
    addTo(this.#waiting, key, waiting);
    follower.until.then(leave, leave);
    return waiting.seat.reached;
  }

  /** For the transaction whose turn it is. */
  lead(key: string, call: TransactionCall): Finish {
    return async (run, result) => {
      const items = run.plainItems(result);
      const { known } = run;
      const isFit =
        items?.some(one => one.key === key && one.base !== null && !one.isPresence) &&
        fitsChain(items, key);
      if (!items || !isFit || !known || !this.#waiting.has(key)) return run.finish(result);
      const chain = new Chain(key, known);
      const outcome = chain.add(call, items);
      if (!outcome) return run.finish(result);
      void this.#fill(key, chain, call).then(() => chain.commit(call, run.attempt.conflictCount));
      return outcome;
    };
  }

  async #fill(key: string, chain: Chain, { ports }: TransactionCall): Promise<void> {
    let ran = new Deferred<void>();
    let isOver = false;
    const goOn = (): void => ran.reach();
    const cancel = ports.environment.after(CHAIN_MS, () => {
      isOver = true;
      goOn();
    });
    for (const follower of this.#waiting.get(key) ?? []) {
      if (isOver || chain.isFull) break;
      removeFrom(this.#waiting, key, follower);
      const own = new Deferred<void>();
      ran = own;
      const finish: Finish = async (run, result) => {
        const isInTime = !isOver && run.known?.lineage === chain.known.lineage;
        const items = isInTime && run.plainItems(result);
        const outcome = items && fitsChain(items, key) && chain.add(follower.call, items);
        own.reach();
        if (!outcome) follower.onUnfit();
        return outcome || false;
      };
      // A call that is aborted in its function never finishes.
      follower.call.patience.givenUp.catch(() => own.reach());
      follower.seat.reach({ mayReadOwn: true, known: chain.known, finish });
      await own.reached;
    }
    isOver = true;
    cancel();
  }
}

/** Runs that are committed as one transaction. */
class Chain {
  readonly #key: string;
  /** What the next run reads. */
  known: KnownReads;
  readonly #items = new Map<string, CommitItem>();
  readonly #values: (Uint8Array | null)[] = [];
  readonly #calls: TransactionCall[] = [];
  readonly #outcome = new Deferred<boolean>();
  #bytes = 0;
  #isSent = false;
  /** A call has ended before the commit. Later runs may have read its value, so none is committed. */
  #isBroken = false;

  constructor(key: string, known: KnownReads) {
    this.#key = key;
    this.known = known;
  }

  get isFull(): boolean {
    return this.#isBroken || this.#values.length > EARLIER_MAX || this.#bytes > SHARED_BYTES_MAX;
  }

  /** Resolves to whether the run's result holds. Null, without a change, if the run does not fit. */
  add(call: TransactionCall, items: readonly CommitItem[]): Promise<boolean> | null {
    const value = items.find(({ key }) => key === this.#key)?.value;
    const added = items.filter(({ key }) => !this.#items.has(key));
    const isAlike = ({ key, base, wasAbsent, isPresence }: CommitItem): boolean => {
      const other = key === this.#key ? undefined : this.#items.get(key);
      return (
        !other ||
        (other.base === base && other.wasAbsent === wasAbsent && other.isPresence === isPresence)
      );
    };
    const isSmall = this.#items.size + added.length <= PLAN_ITEMS_MAX;
    if (!isSmall || (value?.length ?? 0) > SHARED_BYTES_MAX || !items.every(isAlike)) return null;
    for (const item of added) this.#items.set(item.key, item);
    this.#calls.push(call);
    if (value !== undefined) {
      this.#values.push(value);
      this.#bytes += value?.length ?? 0;
      // Its counter does not matter: the chain's item is that of the first run.
      const read = readOf({ key: this.#key, value });
      const reads = new Map(this.known.reads).set(nameOfRead(read.op), read);
      this.known = { ...this.known, reads };
    }
    return this.#await(call, value !== undefined);
  }

  /** Each call keeps its own timeout and signal, so the commit has the longest timeout and no signal. */
  async commit({ ports, turn }: TransactionCall, attempt: number): Promise<void> {
    const leftMs = this.#calls.map(({ patience }) => patience.leftMs);
    if (this.#isBroken || Math.min(...leftMs) <= 0) return this.#outcome.reach(false);
    this.#isSent = true;
    const written = { value: this.#values.at(-1), earlier: this.#values.slice(0, -1) };
    const items = [...this.#items.values()].map(one =>
      one.key === this.#key ? { ...one, ...written } : one,
    );
    const patience = giveUpAfter(Math.max(...leftMs), undefined, ports.environment);
    const op = { type: 'commit', items, attempt, turn } as const;
    try {
      const result = await ports.callWithin(
        op,
        patience,
        'write',
        one => one === this.known.lineage,
      );
      if (result.type !== 'committed' && result.type !== 'conflict') throw ports.refusal(result);
      this.#outcome.reach(result.type === 'committed');
    } catch (error) {
      this.#outcome.fail(error);
    } finally {
      patience.dispose();
    }
  }

  async #await({ patience }: TransactionCall, hasWritten: boolean): Promise<boolean> {
    try {
      return await Promise.race([this.#outcome.reached, patience.givenUp]);
    } catch (error) {
      this.#isBroken = true;
      const code = error instanceof TabringError ? error.code : null;
      if (!hasWritten && code === 'outcome-unknown') return false;
      if (!hasWritten || !this.#isSent || code !== 'timeout') throw error;
      const text = 'the write timed out, and may still take effect';
      throw new TabringError('outcome-unknown', text, { cause: error });
    }
  }
}
