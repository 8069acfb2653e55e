import { TabringError } from '../core/kernel/errors.ts';
import type { Transaction } from '../index.ts';
import { beforeCommit } from './before-commit.ts';

type Call = { isHandled: boolean; failure: { readonly error: unknown } | null };

/** A promise that notices when a handler for its rejection is added, which `await` also does. */
class Watched<T> extends Promise<T> {
  call: Call | undefined;

  // oxlint-disable-next-line unicorn/no-thenable -- It is a promise.
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (onError && this.call) this.call.isHandled = true;
    const next = super.then(onValue, onError) as Watched<A | B>;
    next.call = this.call;
    return next;
  }

  /** Prevents an `unhandledrejection`, without counting as a handler. */
  silence(): void {
    void super.then(undefined, () => undefined);
  }
}

/** The asynchronous calls that one function makes. If it does not await one that fails, half of its work would commit. */
export class WatchedCalls {
  readonly #open = new Map<Call, Watched<unknown>>();
  readonly #failed: Call[] = [];
  readonly #isSilent: boolean;
  #hasReturned = false;

  /** `isSilent`: the owner always reports `failure`, so a rejection need not also be an unhandled one. */
  constructor({ isSilent }: { readonly isSilent: boolean }) {
    this.#isSilent = isSilent;
  }

  get hasOpen(): boolean {
    return this.#open.size > 0;
  }

  /** The first failure that the function has not handled before it returned. */
  get failure(): Call['failure'] {
    return this.#failed.find(call => !call.isHandled)?.failure ?? null;
  }

  /** Returns the promise that the function gets. */
  add<T>(work: Promise<T>): Promise<T> {
    const call: Call = { isHandled: false, failure: null };
    const watched = new Watched<T>((resolve, reject) => {
      this.#follow(call, work).then(resolve, reject);
    });
    watched.call = call;
    this.#open.set(call, watched);
    if (this.#isSilent) watched.silence();
    return watched;
  }

  /** The function has returned. It cannot react to a later failure, even if the call has a handler. */
  onReturned(): void {
    this.#hasReturned = true;
    for (const watched of this.#open.values()) watched.silence();
  }

  async #follow<T>(call: Call, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      call.failure = { error };
      this.#failed.push(this.#hasReturned ? { ...call, isHandled: false } : call);
      throw error;
    } finally {
      this.#open.delete(call);
    }
  }
}

const byTransaction = new WeakMap<object, WatchedCalls>();

/**
 * Ties a call of a layer, such as `rows.in(tx).insert(…)`, to its transaction. The transaction rejects if its function
 * returns while the call runs, or if the call has failed and was not awaited.
 */
export function tieTo<T>(tx: object, work: Promise<T>): Promise<T> {
  const calls = byTransaction.get(tx) ?? new WatchedCalls({ isSilent: false });
  if (!byTransaction.has(tx)) {
    byTransaction.set(tx, calls);
    beforeCommit(tx as Transaction, async () => checkAwaited(tx));
  }
  return calls.add(work);
}

/** For a function that gets a stand-in for a transaction, or shares one: call it when that returns. Throws as `tieTo` describes. */
export function checkAwaited(tx: object): void {
  const calls = byTransaction.get(tx);
  if (!calls || !(calls.hasOpen || calls.failure)) return;
  calls.onReturned();
  if (calls.failure) throw calls.failure.error;
  const text = 'a transaction must await all its calls before it returns; nothing was written';
  throw new TabringError('invalid-argument', text);
}
