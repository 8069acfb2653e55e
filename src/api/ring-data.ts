import { beginCall, guardCall, guardObserver, transactionGuards } from './data/call-guards.ts';
import { runs } from './data/last-steps.ts';
import { checkNesting } from './data/nesting.ts';
import { isOwnName, reportOutsideWrite } from './data/outside-calls.ts';
import { idOf, SPACE, type Id } from '../core/kernel/identifier.ts';
import { assert, type PeerRef } from '../core/kernel/machine.ts';
import type { Storable, Value } from '../core/kernel/value.ts';
import type { PeerOp } from '../core/peer/contract.ts';
import { Part } from '../runtime/part.ts';
import {
  checkFunction,
  checkKey,
  decodeValue,
  describe,
  encodeValue,
  invalid,
  isLocalRead,
} from './arguments.ts';
import type { CallOptions, GetOptions } from './options.ts';
import type { Versioned } from './data/key-version.ts';
import type { CommitObserver, Observer, ObserveOptions } from './data/observation.ts';
import { RingPartition, type Partition } from './data/partition.ts';
import { RingSet } from './data/sets.ts';
import { commitTransaction, runTransaction } from './data/transaction.ts';
import { isInTransaction, Scope } from './data/transaction-scope.ts';
import type { Commit, Transaction, TransactionOptions } from './data/transaction-types.ts';
import { parseTransactionName } from './data/transaction-name.ts';
import type { ReplicaSnapshot } from './monitoring/snapshot.ts';
import type { Conflict } from './conflicts/conflict.ts';
import type { ConflictList } from './conflicts/conflict-list.ts';
import type { RingParts } from './ring-parts.ts';
import { PARTS, isByLibrary, setWrites, trackWrite } from './lifecycle/open-writes.ts';
import { setProgress } from './lifecycle/progress.ts';

const conflictsPart = new Part(() => import('./conflicts/conflict-list.ts'));

/** The methods of a `Tabring` that read and write its data. */
export abstract class RingData extends EventTarget {
  readonly #parts: RingParts;
  #conflicts: ConflictList | undefined;
  readonly #scope = new Scope(this);

  protected constructor(parts: RingParts) {
    super();
    this.#parts = parts;
    setWrites(this, parts.writes);
    Object.defineProperty(this, PARTS, { value: parts });
    setProgress(this, () => {
      const { progress, session } = parts.supervisor;
      return `${progress} ${session?.driver?.peer.keeper?.observing.line.movedMs}`;
    });
  }

  /**
   * Runs a function that reads and writes several keys atomically: all of it takes effect at one moment or not at all
   * (strict serializability). Resolves to the function's result once all its writes are safely stored.
   *
   * Nothing is locked while the function runs. If another peer changes a key that it has read, it runs again, so it must
   * have no side effects outside its `Transaction`. The values read during a run may be inconsistent with each other;
   * if the function throws in such a run, it also runs again.
   *
   * @throws TabringError `invalid-argument`, also when the `Transaction` is used after its end, and for one that
   *   writes inside the function of another; `conflict` and
   *   `no-majority` (nothing was written); `outcome-unknown`: ask `outcome` later; `store-full`, `store-failed`,
   *   `timeout`, `aborted`, `left`; and any error that the function throws (nothing was written).
   *
   * @example
   * ```ts
   * // Two tabs that run this at the same moment get different numbers.
   * const ticket = await ring.transaction(async tx => {
   *   const next = ((await tx.get<number>('last ticket')) ?? 0) + 1;
   *   tx.put('last ticket', next);
   *   return next;
   * });
   * ```
   */
  async transaction<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions = {},
  ): Promise<T> {
    return this.#transact(work, options, scoped =>
      runTransaction(this.#parts.calls, scoped, options),
    );
  }

  /**
   * Like `transaction`, but also returns the versions of the keys at the commit. Pass them to `Transaction.assume` in a
   * later transaction to save its reads.
   */
  async commit<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions = {},
  ): Promise<Commit<T>> {
    return this.#transact(work, options, scoped =>
      commitTransaction(this.#parts.calls, scoped, options),
    );
  }

  /** Counts an application's transaction as a write, unless its function has returned without one. */
  #transact<T, Result>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions,
    begin: (scoped: (transaction: Transaction) => Promise<T>) => Promise<Result>,
  ): Promise<Result> {
    const scoped = this.#scoped(work, options);
    if (isByLibrary(options)) return begin(scoped);

    const guard = beginCall(this);
    let returned: (Transaction & { readonly hasWrites?: boolean }) | null = null;
    const watched = async (transaction: Transaction): Promise<T> => {
      returned = null;
      if (guard) transactionGuards.set(transaction, guard);
      const result = await scoped(transaction);
      returned = transaction;
      return result;
    };
    const tracked = trackWrite(
      this,
      () => begin(watched),
      () => returned?.hasWrites ?? true,
    );

    return guard?.run([], () => tracked) ?? tracked;
  }

  #scoped<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions,
  ): (transaction: Transaction) => Promise<T> {
    checkFunction('work', work);
    const checked = checkNesting(this, work, options);
    return transaction => {
      runs.add(transaction);
      return this.#scope.run(() => checked(transaction));
    };
  }

  /**
   * Whether the calling code is part of a transaction's function. After the function's first `await`, only engines with
   * asynchronous stack traces (Chromium, Node) can tell; others answer false.
   */
  get isInTransaction(): boolean {
    return isInTransaction();
  }

  /**
   * The outcome of a transaction that rejected with `outcome-unknown`, by its `TabringError.transaction`. `unknown`:
   * it is not decided yet, or was decided so long ago that no peer remembers it.
   *
   * @throws TabringError `invalid-argument`, `timeout`, `aborted`, `left`.
   */
  async outcome(
    transaction: string,
    options: CallOptions = {},
  ): Promise<'committed' | 'aborted' | 'unknown'> {
    const of = parseTransactionName(transaction);
    const result = await this.#parts.calls.read({ type: 'outcome', ...of }, options);
    assert(result.type === 'outcome', 'a question for an outcome is answered with one');
    return result.outcome;
  }

  /**
   * Stores a value under a key; resolves when a majority of its replicas has it on disk.
   *
   * @throws TabringError `invalid-argument`, `no-majority` and `conflict` (nothing was written),
   *   `outcome-unknown` (it may still take effect), `store-full` (it takes effect once there is space), `store-failed`, `timeout`,
   *   `aborted`, `left`.
   *
   * @example
   * ```ts
   * await ring.put('settings', { currency: 'EUR' });
   * ```
   */
  put<T>(key: string, value: T & Storable<T>, options?: CallOptions): Promise<void>;
  put(key: string, value: Value, options?: CallOptions): Promise<void>;
  async put(key: string, value: Value, options: CallOptions = {}): Promise<void> {
    if (!isOwnName(key)) reportOutsideWrite('ring.put', { instead: 'tx.put', options });
    const bytes = encodeValue(value);
    await this.#write(key, bytes, options);
  }

  /**
   * The value stored under a key, or undefined. The read is linearizable by default. `get<Task>(key)` sets the
   * type of the result, which is not checked.
   *
   * @throws TabringError `invalid-argument`, `no-majority`, `timeout`, `aborted`, `left`.
   *
   * @example
   * ```ts
   * const settings = await ring.get<{ currency: string }>('settings');
   * ```
   */
  get<T = Value>(key: string, options?: GetOptions): Promise<NoInfer<T> | undefined>;
  get(key: string, options?: GetOptions): Promise<Value | undefined>;
  async get(key: string, options: GetOptions = {}): Promise<Value | undefined> {
    const op: PeerOp = { type: 'get', key: checkKey(key), isLocal: isLocalRead(options) };
    const result = await this.#parts.calls.read(op, options);
    assert(result.type === 'value', 'a read is answered with a value');
    return result.value === null ? undefined : decodeValue(result.value);
  }

  /** Like `get`, but also returns the key's version, for `Transaction.assume`. A key without a value has one, too. */
  getVersioned<T = Value>(key: string, options?: GetOptions): Promise<Versioned<NoInfer<T>>>;
  getVersioned(key: string, options?: GetOptions): Promise<Versioned>;
  async getVersioned(key: string, options: GetOptions = {}): Promise<Versioned> {
    return this.#parts.calls.readVersioned(checkKey(key), isLocalRead(options), options);
  }

  /** Removes the value stored under a key, if there is one. Rejects as `put` does. */
  async delete(key: string, options: CallOptions = {}): Promise<void> {
    if (!isOwnName(key)) reportOutsideWrite('ring.delete', { instead: 'tx.delete', options });
    await this.#write(key, null, options);
  }

  #write(key: string, value: Uint8Array | null, options: CallOptions): Promise<void> {
    const written = this.#parts.calls.write({ type: 'put', key: checkKey(key), value }, options);
    return isOwnName(key) ? written : trackWrite(this, written);
  }

  /**
   * The set with this name, of 1 to 1,024 bytes. Peers can add to it and remove from it at the same time without
   * conflicts. It is independent of the key with the same name. Throws TabringError `invalid-argument`.
   */
  set<T = Value>(key: string): RingSet<NoInfer<T>>;
  set(key: string): RingSet;
  set(key: string): RingSet {
    return new RingSet(key, this.#parts.calls);
  }

  /**
   * The partition with this name, of 1 to 1,024 bytes: values that are stored together, in the order of their sort
   * keys.
   */
  partition<T = Value>(name: string): Partition<T> {
    return new RingPartition<T>(name, this.#parts.calls, this.#parts.observations);
  }

  /**
   * Calls `observer` with the value of a key, if it was ever written, and then with every committed change, in the
   * order of versions; `value` is undefined after a deletion. Returns a function that stops the observation, as
   * `signal` does.
   *
   * No change is reported twice or out of order. `version` counts the changes of a key; it skips numbers only
   * when the key is written again long after it was deleted. After a disconnection, a pause of the page, or the loss
   * of a majority of the key's owners, the observation continues with the newest version, with `isGap` unless nothing
   * can have been missed. With `localFirst` it begins with this tab's own copy.
   *
   * Throws TabringError `invalid-argument`; `busy` when this peer observes 1,024 keys; `left`.
   *
   * @example
   * ```ts
   * const stop = ring.observe<string>('title', title => (document.title = title ?? 'Untitled'));
   * ```
   */
  observe<T = Value>(key: string, observer: Observer<T>, options?: ObserveOptions): () => void;
  /**
   * Observes several keys, and calls `observer` once for each commit that has changed any of them, with all its
   * changes to them: first with the current values, then with every change, in an order that fits the versions of
   * every key. If a part of a commit does not arrive within three seconds of the rest, each part is reported when it
   * arrives, with `isGap`.
   */
  observe<T = Value>(
    keys: readonly string[],
    observer: CommitObserver<T>,
    options?: ObserveOptions,
  ): () => void;
  observe(
    keys: string | readonly string[],
    observer: Observer | CommitObserver,
    options: ObserveOptions = {},
  ): () => void {
    if (!Array.isArray(keys)) {
      return this.#parts.observations.observe(keys as string, observer as Observer, options);
    }
    return this.#parts.observations.observeAll(keys, observer as CommitObserver, options);
  }

  /**
   * The peer that is responsible for a key's own identifier, and the number of hops that the lookup took.
   *
   * @throws TabringError `invalid-argument`, `timeout`, `aborted`, `left`.
   */
  async lookup(
    key: string,
    options: CallOptions = {},
  ): Promise<{ position: Id; owner: PeerRef; hops: number }> {
    const position = idOf(checkKey(key));
    const result = await this.#parts.calls.read({ type: 'lookup', key: position }, options);
    assert(result.type === 'found', 'a lookup is answered with an owner');
    return { position, owner: result.owner, hops: result.hops };
  }

  /** All replicas of a key, in order of their index. Asks every owner. Rejects as `lookup` does. */
  async replicas(key: string, options: CallOptions = {}): Promise<readonly ReplicaSnapshot[]> {
    const result = await this.#parts.calls.read({ type: 'inspect', key: checkKey(key) }, options);
    assert(result.type === 'replicas', 'an inspection is answered with replicas');
    const step = SPACE / result.replicas.length;
    const base = idOf(key) % step;
    return result.replicas.map((replica, j) => ({
      position: (base + j * step) as Id,
      owner: replica?.owner ?? null,
      state: replica?.state ?? 'unreachable',
      version: replica?.version?.counter ?? 0,
    }));
  }

  /**
   * Lists the keys, rows and objects of which a merge could keep only one value, and the rows that break a
   * constraint, until they are resolved. A collection lists its rows once a tab has opened it. Rejects as `get` does.
   */
  async conflicts(options: CallOptions = {}): Promise<Conflict[]> {
    return guardCall({ store: this }, async () => (await this.#conflictList()).list(options));
  }

  /** Calls `observer` with the result of `conflicts`, and again when one is added or resolved. Returns a function that stops it. */
  observeConflicts(observer: (conflicts: readonly Conflict[]) => void): () => void {
    checkFunction('observer', observer);
    const { environment, supervisor } = this.#parts;
    supervisor.checkNotLeft();
    const stopped = new AbortController();
    const isActive = (): boolean => !stopped.signal.aborted && supervisor.status !== 'left';
    const tell = guardObserver({ store: this }, observer, isActive);
    this.#conflictList()
      .then(list => {
        if (isActive()) list.observe(tell, stopped.signal);
      })
      .catch((error: unknown) => environment.reportError(error));
    return () => stopped.abort();
  }

  /**
   * Removes a conflict from the list, for all tabs, and returns whether it was listed. With `'other'`, the value that
   * lost replaces the one that stayed; a row changes as soon as a tab has its collection open. It never replaces a later
   * write: a key's conflict then stays and the result is false, and a row is listed again. Rejects as `put` does.
   */
  async resolveConflict(
    id: string,
    use: 'kept' | 'other' = 'kept',
    options: CallOptions = {},
  ): Promise<boolean> {
    if (typeof id !== 'string' || !/^[\da-f]{36,48}$/.test(id)) {
      throw invalid(`id must be the id of a conflict, got ${describe(id)}`);
    }
    if (use !== 'kept' && use !== 'other') {
      throw invalid(`use must be 'kept' or 'other', got ${describe(use)}`);
    }
    reportOutsideWrite('ring.resolveConflict', { options });
    return trackWrite(this, async () => (await this.#conflictList()).resolve(id, use, options));
  }

  async #conflictList(): Promise<ConflictList> {
    const { environment, calls } = this.#parts;
    const code = await environment.external(conflictsPart.load());
    return (this.#conflicts ??= new code.ConflictList(calls, this));
  }
}
