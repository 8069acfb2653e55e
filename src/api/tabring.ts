import { TabringError } from '../core/kernel/errors.ts';
import { idOf, SPACE, type Id } from '../core/kernel/identifier.ts';
import { assert, remember, type PeerId, type PeerRef } from '../core/kernel/machine.ts';
import type { Storable, Value } from '../core/kernel/value.ts';
import type { Budget } from '../core/messaging/budgets.ts';
import type { SurveyMember } from '../core/messaging/messaging-message.ts';
import type { PeerEvent, PeerOp } from '../core/peer/contract.ts';
import type { Tuning } from '../core/peer/tuning.ts';
import type { Role } from '../core/ring/traits.ts';
import { refusePipe } from '../runtime/link/pipe-link.ts';
import { Part } from '../runtime/part.ts';
import type { Session } from '../runtime/session-contract.ts';
import { forgetNetwork } from '../runtime/store/forget-network.ts';
import { readOfflineMark, writeOfflineMark } from '../runtime/store/offline-store.ts';
import type { ImportOptions } from '../runtime/store/transfer.ts';
import { pause } from '../runtime/wait.ts';
import {
  CALL_TIMEOUT_MS,
  checkDelay,
  checkFunction,
  checkKey,
  checkPeerId,
  checkPeerRef,
  checkTimeout,
  decodeValue,
  encodeValue,
  JOIN_TIMEOUT_MS,
} from './arguments.ts';
import type {
  AskOptions,
  CallOptions,
  CheckedOptions,
  GetOptions,
  JoinOptions,
  RequestOptions,
  SendOptions,
} from './options.ts';
import type { Calls } from './calls/calls.ts';
import type { MissingTabs } from './lifecycle/continuer.ts';
import type { Environment } from './platform/environment.ts';
import { aborted, giveUpAfter } from './calls/give-up.ts';
import {
  type AdoptionEvent,
  type LineageConflictEvent,
  type MemoryOnlyEvent,
  OutdatedEvent,
  ProblemEvent,
  type RingChangeEvent,
  type StatusChangeEvent,
  type TraceEvent,
  TransactionEvent,
} from './events.ts';
import { checkForget, type ForgetOptions } from './lifecycle/forget.ts';
import type { Group } from './messages/group.ts';
import { joinedPart } from './joined-part.ts';
import type { Versioned } from './data/key-version.ts';
import { LineageWatch, type Lineage, type LineageChangeEvent } from './lifecycle/lineage.ts';
import type { Meter } from './monitoring/meter.ts';
import type { Metrics } from './monitoring/metrics.ts';
import type { PeerListener, PeerWatches, WatchPeerOptions } from './monitoring/peer-watch.ts';
import { hasOtherMembers, memberHost } from './lifecycle/member-hook.ts';
import { tellMemoryOnly } from './lifecycle/memory-only.ts';
import type { Interceptor } from './messages/interceptors.ts';
import type {
  AskResult,
  BroadcastEvent,
  BroadcastResult,
  HandleOptions,
  PeerMessageEvent,
  RequestHandler,
} from './messages/messages.ts';
import {
  Observations,
  type CommitObserver,
  type Observer,
  type ObserveOptions,
} from './data/observation.ts';
import { closedNetworkOf, PAGE_PLATFORM } from './platform/page-platform.ts';
import type { ConnectOptions, Pipe, PipeHandler } from './pipes/pipe.ts';
import type { PipeGate } from './pipes/pipe-gate.ts';
import type { Platform, Tab } from './platform/platform.ts';
import { asyncDispose, closedAtLeave } from './lifecycle/closing.ts';
import { withProblems } from './platform/reporting.ts';
import { checkRole } from './lifecycle/roles.ts';
import { Services } from './messages/services.ts';
import { RingPartition, type Partition } from './data/partition.ts';
import { RingSet } from './data/sets.ts';
import { Supervisor } from './lifecycle/supervisor.ts';
import { commitTransaction, isInTransaction, runTransaction } from './data/transaction.ts';
import type { Commit, Transaction, TransactionOptions } from './data/transaction-types.ts';
import { parseTransactionName } from './data/transaction-name.ts';
import type {
  ReplicaSnapshot,
  RingMember,
  RingSnapshot,
  RingStatus,
} from './monitoring/snapshot.ts';

/** Default timeout of `merge`. */
const MERGE_TIMEOUT_MS = 20_000;
/** Interval of the checks whether the rings have been merged. */
const MERGE_POLL_MS = 200;
/** Timeout of one such check. */
const MERGE_LOOKUP_MS = 2_000;

/** Maximum number of peers whose wrong suspicions are counted. */
const SUSPECT_COUNT_MAX = 1_024;

/** Export and import of peers: rarely needed. */
const portablePart = new Part(() => import('./lifecycle/portable.ts'));

let joinWith: (platform: Platform, options: JoinOptions) => Promise<Tabring>;

/** `Tabring.join` with the clock, randomness, store and links of another platform than the page: a simulation. */
export function joinOn(platform: Platform, options: JoinOptions): Promise<Tabring> {
  return joinWith(platform, options);
}

/** The events of a `Tabring`, by name. */
export interface TabringEventMap {
  /** `status` has changed. */
  statuschange: StatusChangeEvent;
  /** Neighbours, links, members or replicas have changed: take a new `snapshot`. */
  ringchange: RingChangeEvent;
  /** A new entry for an event log. */
  trace: TraceEvent;
  /** A background error that belongs to no call, such as a full disk or an unreachable signaling server. */
  problem: ProblemEvent;
  /** The peer has joined, and keeps nothing on disk. */
  memoryonly: MemoryOnlyEvent;
  /** This tab has started or stopped running the peer of a closed tab. */
  adoption: AdoptionEvent;
  /** Two networks of one name are being merged, and both have a value for the same key. */
  lineageconflict: LineageConflictEvent;
  /** This tab has moved to another lineage: its network was merged into another, or continues without a majority. */
  lineagechange: LineageChangeEvent;
  /** Most tabs run a later version of the page. */
  outdated: OutdatedEvent;
  /** A transaction of this peer has been decided, or every participant has carried out the decision. */
  transaction: TransactionEvent;
  /** A peer has sent a message to this one. */
  message: PeerMessageEvent;
  /** A peer has sent a message to all peers. */
  broadcast: BroadcastEvent;
}

/**
 * This tab's peer in a ring of tabs that together hold a replicated key/value store, without a server. Created by
 * `Tabring.join`.
 */
export class Tabring extends EventTarget {
  /**
   * The clock, timers and randomness of this ring: those of the page, or those of a simulation. Code that uses them
   * instead of the globals runs in virtual time under `simulation.join`.
   */
  readonly environment: Environment;
  readonly #network: string;
  readonly #tab: Tab;
  readonly #supervisor: Supervisor;
  readonly #calls: Calls;
  readonly #services: Services;
  readonly #observations: Observations;
  readonly #lineage: LineageWatch;
  /** Created on first use. */
  #peerWatches: PeerWatches | null = null;
  #pipes: PipeGate | null = null;
  readonly #wrongSuspicions = new Map<PeerId, number>();
  #meter: Meter | null = null;
  #isOfflineEnabled = false;
  #members: readonly SurveyMember[] = [];

  static {
    joinWith = (platform, options) => Tabring.#join(platform, options);
  }

  /**
   * Joins the ring of this network, or founds it if no other tab is online.
   *
   * If this browser has offline collections of the network, the call resolves without waiting for a server or a peer.
   * `status` is then `'joining'`, calls wait for the ring, and failures to reach it are `problem` events.
   *
   * @throws TabringError `invalid-argument`; `signaling-unreachable` or `signaling-invalid` when the signaling server
   *   fails and no tab of this browser is on the ring; `store-failed` or `store-full`; `unreachable` or
   *   `timeout` (30 s by default) when there are other tabs, but none can be reached, or when a new device has waited
   *   for the always-on peer in vain; `other-release` when their release is incompatible; `nobody-there` when no other
   *   tab is online and this one may not found the network; `aborted`.
   */
  static async join(options: JoinOptions): Promise<Tabring> {
    const host = memberHost<Tabring>();
    if (!host) return Tabring.#join(PAGE_PLATFORM, options, { mayBeEarly: true });
    return host(options, async given => {
      const ring = await Tabring.#join(PAGE_PLATFORM, given);
      const hasOthers = () => hasOtherMembers(ring.#supervisor.session?.driver?.peer);
      return { ring, hasOtherMembers: hasOthers };
    });
  }

  static async #join(
    platform: Platform,
    options: JoinOptions,
    { mayBeEarly = false } = {},
  ): Promise<Tabring> {
    const checked = platform.check(options);
    const timeoutMs = checkTimeout(options.timeoutMs, JOIN_TIMEOUT_MS);
    const loaded = Promise.all([platform.load(checked), joinedPart.load()]);
    loaded.catch(() => {}); // Handled by the supervisor, unless the page is never opened.
    const openTab = await platform.prepare(checked, options.signal);
    const deadline = platform.environment.timeout(timeoutMs);
    const signal = options.signal ? AbortSignal.any([options.signal, deadline]) : deadline;
    const ring = new Tabring(checked, platform.environment, await openTab(signal));
    const mark =
      mayBeEarly && ring.storagePrefix !== null ? readOfflineMark(ring.#tab.network) : null;
    if (mark) ring.#lineage.set(mark);
    await ring.#supervisor.join({ loaded, signal, deadline, timeoutMs, isEarly: mark !== null });
    tellMemoryOnly(ring);
    return ring;
  }

  /**
   * Restores a peer from a file made by `export`: creates its store in this browser, and resolves to its id. The next
   * tab that joins the network uses it as its own peer; or a tab that has already joined runs it beside its own until
   * its data has been handed over to other peers.
   *
   * The restored peer keeps its id. If the original still runs elsewhere, peers that have met the restored one refuse
   * it. The file lacks every vote and write after the export. So use `replicas: 'keep'`, the default, only if the peer
   * stopped at the export, or if the file is all that is left of the network. If the peer kept running and other peers
   * are online, use `replicas: 'relearn'`.
   *
   * @throws TabringError `invalid-argument` when the file is damaged, of a later version, of another network or not
   *   an exported peer; `store-failed` when this browser has a store of that peer, or stores nothing on disk;
   *   `store-full`. Nothing is changed in these cases.
   */
  static async import(file: Blob | Uint8Array, options: ImportOptions): Promise<PeerId> {
    const { importPeer } = await portablePart.load();
    return importPeer(file, options);
  }

  /**
   * Removes everything that this browser keeps of a network, for a logout. Its rings in all tabs of this browser leave
   * first, and get four seconds to hand their data over to other browsers. Data that no other browser has is lost.
   * Other networks, and the same name with another secret, are not affected.
   *
   * @throws TabringError `invalid-argument`, `unsupported`; `busy` when the outbox has pending actions, unless `force`
   *   is set; `store-failed` when the browser does not delete a store.
   */
  static async forget(options: ForgetOptions): Promise<void> {
    // Not a part that is loaded on demand: a logout must work offline, too.
    const { network, secret } = checkForget(options);
    const closed = await closedNetworkOf(network, secret);
    await forgetNetwork(closed?.network ?? network, options.force === true);
  }

  private constructor(options: CheckedOptions, environment: Environment, tab: Tab) {
    super();
    const dispatch = (event: Event): void => void this.dispatchEvent(event);
    this.environment = withProblems(environment, error => dispatch(new ProblemEvent(error)));
    this.#network = options.network;
    this.#tab = tab;
    this.#services = new Services({
      environment,
      call: (op, callOptions, isRepeatable) =>
        this.#calls.call(op, callOptions, isRepeatable ? 'repeatable' : 'message'),
      replier: () => {
        const driver = supervisor.session?.driver;
        return op => void driver?.call(op, CALL_TIMEOUT_MS);
      },
      sendMedia: (peer, bytes) => supervisor.session?.driver?.sendMedia(peer, bytes) ?? false,
      dispatch,
      onMalformed: () => supervisor.trace('link', 'dropped a message that is not a valid value'),
      onProblem: error => dispatch(new ProblemEvent(error)),
    });
    this.#observations = new Observations({
      reportError: error => this.environment.reportError(error),
      call: (op, callOptions) => this.#calls.call(op, callOptions, 'repeatable'),
      after: (delayMs, callback) => void environment.after(delayMs, callback),
      onMalformed: () => supervisor.trace('store', 'dropped an observed value that is not valid'),
    });
    const supervisor: Supervisor = new Supervisor(options, {
      environment,
      tab,
      dispatch,
      mergeAnswers: this.#services.mergeAnswers,
      onEvent: event => this.#onEvent(event),
      onMedia: (from, bytes) => this.#services.onMedia(from, bytes),
      onPipeFrame: (link, frame) =>
        this.#pipes ? this.#pipes.onFrame(link, frame) : refusePipe(link, frame),
      onReady: () => {
        this.#services.onReady();
        this.#observations.onReady();
        const terms = supervisor.session?.driver?.peer.ring.state.terms;
        const change = terms && this.#lineage.onReady(terms);
        if (change && this.#isOfflineEnabled) this.enableOffline();
        if (change) dispatch(change);
      },
      onInterrupted: () => {
        this.#services.onInterrupted();
        this.#pipes?.hub?.interrupt();
        this.#wrongSuspicions.clear();
      },
      servicesClosed: () => closedAtLeave(this),
      onLeft: () => {
        this.#services.onLeft();
        this.#observations.onLeft();
        this.#peerWatches?.onLeft();
        this.#pipes?.onLeft();
        this.#meter?.stop();
      },
    });
    this.#supervisor = supervisor;
    this.#calls = supervisor.calls;
    this.#lineage = new LineageWatch(this.#calls);
  }

  /** The name of the network, as given to `join`. */
  get network(): string {
    return this.#network;
  }

  /**
   * The prefix for a layer's IndexedDB databases and top-level OPFS entries: `Tabring.forget` deletes those that begin
   * with it. Null if nothing should be stored, as with `store: 'memory'` and in a simulation.
   */
  get storagePrefix(): string | null {
    return this.#tab.storagePrefix ?? null;
  }

  /** This peer's permanent id. Throws `TabringError` `left` before the peer has one. */
  get id(): PeerId {
    return this.#supervisor.id;
  }

  /** This peer's position on the ring. Throws `TabringError` `left` before it has joined. */
  get position(): Id {
    return this.#supervisor.self.position;
  }

  /** The role that was given to `join` or `setRole`. `snapshot().role` tells whether `'auto'` is on probation. */
  get role(): Role {
    return this.#tab.role;
  }

  /**
   * Changes the role, for example when a visitor signs in. Replicas move in the background. A new guest keeps its
   * replicas until another tab takes them. Throws TabringError `invalid-argument`, `left`.
   */
  setRole(role: Role): void {
    this.#supervisor.checkNotLeft();
    this.#tab.role = checkRole(role);
    this.#supervisor.changed();
  }

  /** The history of the network that this tab is in; `lineagechange` fires when it changes. */
  get lineage(): Lineage {
    return this.#lineage.current;
  }

  /** This peer's status on the ring; `statuschange` fires when it changes. */
  get status(): RingStatus {
    return this.#supervisor.status;
  }

  /**
   * The offline peers that must return before all keys can be read and written again, including keys of which this tab
   * has no replica. Empty when no peer is missing. `ringchange` fires when it changes.
   */
  get waitingFor(): readonly PeerId[] {
    return this.#supervisor.awaited?.peers ?? [];
  }

  /** The peers of `waitingFor` with their labels, and why they are needed; null when no peer is missing. */
  get missing(): MissingTabs | null {
    const { reason = null, missing = [], share = 0 } = this.#supervisor.awaited ?? {};
    const canContinue = share > 0 && this.role !== 'guest';
    return reason && { reason, peers: missing, canContinue };
  }

  /**
   * Stops waiting for the peers of `waitingFor`: copies all data that this tab can reach, and continues with it in a
   * network of its own. Resolves when that network serves calls; does nothing if no key is blocked. When the others
   * return, the two networks are merged key by key.
   *
   * Values may be outdated, and both sides may confirm writes of the same key. A key of which no reachable peer has a
   * copy can be written or deleted, but until then reading it rejects with `no-majority`.
   *
   * @throws TabringError `invalid-argument` in a guest, which stores no data; `store-full` or `store-failed` (the tab
   *   keeps waiting); `timeout` (60 s by default), `aborted`, `left`.
   */
  continueWithout(options: CallOptions = {}): Promise<void> {
    return this.#supervisor.continuer.start(options);
  }

  /**
   * Runs a function that reads and writes several keys atomically: all of it takes effect at one moment or not at all
   * (strict serializability). Resolves to the function's result once all its writes are safely stored.
   *
   * Nothing is locked while the function runs. If another peer changes a key that it has read, it runs again, so it must
   * have no side effects outside its `Transaction`. The values read during a run may be inconsistent with each other;
   * if the function throws in such a run, it also runs again.
   *
   * @throws TabringError `invalid-argument`, also when the `Transaction` is used after its end; `conflict` and
   *   `no-majority` (nothing was written); `outcome-unknown`: ask `outcome` later; `store-full`, `store-failed`,
   *   `timeout`, `aborted`, `left`; and any error that the function throws (nothing was written).
   */
  transaction<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions = {},
  ): Promise<T> {
    return runTransaction(this.#calls, work, options);
  }

  /**
   * Like `transaction`, but also returns the versions of the keys at the commit. Pass them to `Transaction.assume` in a
   * later transaction to save its reads.
   */
  commit<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    options: TransactionOptions = {},
  ): Promise<Commit<T>> {
    return commitTransaction(this.#calls, work, options);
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
    const result = await this.#calls.read({ type: 'outcome', ...of }, options);
    assert(result.type === 'outcome', 'a question for an outcome is answered with one');
    return result.outcome;
  }

  /**
   * Stores a value under a key; resolves when a majority of its replicas has it on disk.
   *
   * @throws TabringError `invalid-argument`, `no-majority` and `conflict` (nothing was written),
   *   `outcome-unknown` (it may still take effect), `store-full` (it takes effect once there is space), `store-failed`, `timeout`,
   *   `aborted`, `left`.
   */
  put<T>(key: string, value: T & Storable<T>, options?: CallOptions): Promise<void>;
  put(key: string, value: Value, options?: CallOptions): Promise<void>;
  async put(key: string, value: Value, options: CallOptions = {}): Promise<void> {
    const bytes = encodeValue(value);
    await this.#calls.write({ type: 'put', key: checkKey(key), value: bytes }, options);
  }

  /**
   * The value stored under a key, or undefined. The read is linearizable by default. `get<Task>(key)` sets the
   * type of the result, which is not checked.
   *
   * @throws TabringError `invalid-argument`, `no-majority`, `timeout`, `aborted`, `left`.
   */
  get<T = Value>(key: string, options?: GetOptions): Promise<NoInfer<T> | undefined>;
  get(key: string, options?: GetOptions): Promise<Value | undefined>;
  async get(key: string, options: GetOptions = {}): Promise<Value | undefined> {
    const op: PeerOp = { type: 'get', key: checkKey(key), isLocal: isLocalRead(options) };
    const result = await this.#calls.read(op, options);
    assert(result.type === 'value', 'a read is answered with a value');
    return result.value === null ? undefined : decodeValue(result.value);
  }

  /** Like `get`, but also returns the key's version, for `Transaction.assume`. A key without a value has one, too. */
  getVersioned<T = Value>(key: string, options?: GetOptions): Promise<Versioned<NoInfer<T>>>;
  getVersioned(key: string, options?: GetOptions): Promise<Versioned>;
  async getVersioned(key: string, options: GetOptions = {}): Promise<Versioned> {
    return this.#calls.readVersioned(checkKey(key), isLocalRead(options), options);
  }

  /** Removes the value stored under a key, if there is one. Rejects as `put` does. */
  async delete(key: string, options: CallOptions = {}): Promise<void> {
    await this.#calls.write({ type: 'put', key: checkKey(key), value: null }, options);
  }

  /**
   * The set with this name, of 1 to 1,024 bytes. Peers can add to it and remove from it at the same time without
   * conflicts. It is independent of the key with the same name. Throws TabringError `invalid-argument`.
   */
  set<T = Value>(key: string): RingSet<NoInfer<T>>;
  set(key: string): RingSet;
  set(key: string): RingSet {
    return new RingSet(key, this.#calls);
  }

  /**
   * The partition with this name, of 1 to 1,024 bytes: values that are stored together, in the order of their sort
   * keys.
   */
  partition<T = Value>(name: string): Partition<T> {
    return new RingPartition<T>(name, this.#calls, this.#observations);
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
      return this.#observations.observe(keys as string, observer as Observer, options);
    }
    return this.#observations.observeAll(keys, observer as CommitObserver, options);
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
    const result = await this.#calls.read({ type: 'lookup', key: position }, options);
    assert(result.type === 'found', 'a lookup is answered with an owner');
    return { position, owner: result.owner, hops: result.hops };
  }

  /** All replicas of a key, in order of their index. Asks every owner. Rejects as `lookup` does. */
  async replicas(key: string, options: CallOptions = {}): Promise<readonly ReplicaSnapshot[]> {
    const result = await this.#calls.read({ type: 'inspect', key: checkKey(key) }, options);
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
   * The position and current run of the peer with this id, or undefined when the ring does not know it. Rejects as
   * `lookup` does.
   */
  async find(peer: PeerId, options: CallOptions = {}): Promise<PeerRef | undefined> {
    const result = await this.#calls.read({ type: 'resolve', peer: checkPeerId(peer) }, options);
    assert(result.type === 'resolved', 'a search is answered with a place');
    return result.ref ?? undefined;
  }

  /**
   * Calls `listener` with the state of another peer, and again when it changes. Works with or without a link to that
   * peer, and costs one lookup a second. Returns a function that stops watching. A state is a hint: a peer that is
   * only cut off is reported as `gone`, and later as `alive`.
   *
   * Throws TabringError `invalid-argument`; `busy` when this tab watches 256 peers; `left`.
   */
  watchPeer(peer: PeerId, listener: PeerListener, options: WatchPeerOptions = {}): () => void {
    this.#supervisor.checkNotLeft();
    this.#peerWatches ??= new (joinedPart.use().PeerWatches)({
      environment: this.environment,
      call: (op, callOptions) => this.#calls.call(op, callOptions, 'repeatable'),
      heartbeatMs: () => this.configuration.heartbeatMs,
      isRunning: () => this.status !== 'joining' && this.status !== 'paused',
    });
    return this.#peerWatches.add(peer, listener, options);
  }

  /**
   * Merges this peer's ring with the ring of `ref`, which is another peer's `snapshot().self`. Resolves when that peer
   * can be reached on this ring. Rings merge automatically after a network partition; call this to merge sooner, or if
   * automatic merging is disabled.
   *
   * @throws TabringError `invalid-argument`, `unreachable` (20 s by default), `aborted`, `left`.
   */
  async merge(ref: PeerRef, options: CallOptions = {}): Promise<void> {
    const target = checkPeerRef(ref);
    const timeoutMs = checkTimeout(options.timeoutMs, MERGE_TIMEOUT_MS);
    const untilMs = this.environment.now() + timeoutMs;
    let asked: Session | null = null;
    for (;;) {
      const leftMs = untilMs - this.environment.now();
      if (leftMs <= 0) {
        const text = `the ring of ${target.peer} did not merge with this one before the timeout`;
        throw new TabringError('unreachable', text);
      }
      // The command must be repeated after a restart of the peer; a peer that is restarting has no driver yet.
      const session = this.#supervisor.session;
      if (session?.driver && session !== asked) {
        asked = session;
        session.driver.step({ type: 'command', command: { type: 'merge', ref: target } });
      }
      const op: PeerOp = { type: 'lookup', key: target.position };
      const lookUp = { ...options, timeoutMs: Math.min(leftMs, MERGE_LOOKUP_MS) };
      const result = await this.#calls.call(op, lookUp, 'repeatable').catch((error: unknown) => {
        if (error instanceof TabringError && error.code === 'timeout') return null;
        throw error;
      });
      if (result?.type === 'found' && result.owner.peer === target.peer) return;
      await pause(this.environment, MERGE_POLL_MS);
    }
  }

  /**
   * Lists all peers of the ring, in clockwise order from this one; costs one message per peer. Rejects as `lookup`
   * does.
   */
  async survey(options: CallOptions = {}): Promise<readonly RingMember[]> {
    const timeoutMs = checkTimeout(options.timeoutMs, 4_000);
    const result = await this.#calls.read({ type: 'survey' }, { ...options, timeoutMs });
    assert(result.type === 'members', 'a survey is answered with members');
    this.#members = result.members;
    return result.members;
  }

  /**
   * Sends a value of at most 64 KiB to the peer with this id; resolves when that peer has received it. The
   * receiver gets one `message` event. If `send` rejects, the message may still have arrived. With `channel: 'media'` it
   * resolves as soon as the message has been sent, and its arrival is not confirmed.
   *
   * @throws TabringError `invalid-argument`; `unreachable` when the ring does not know the peer, or it does not
   *   confirm; `busy` when 64 messages to it are in progress; `outcome-unknown` when this peer restarted
   *   during the call; `timeout`, `aborted`, `left`.
   */
  send<T>(peer: PeerId, payload: T & Storable<T>, options?: SendOptions): Promise<void>;
  send(peer: PeerId, payload: Value, options?: SendOptions): Promise<void>;
  send(peer: PeerId, payload: Value, options: SendOptions = {}): Promise<void> {
    return this.#services.send(peer, payload, options);
  }

  /**
   * Calls a handler of a peer, and resolves to its reply. `options.handler` names the handler; without it, the
   * unnamed one is called. The handler runs at most once for each request.
   *
   * @throws TabringError `invalid-argument`; `unreachable` (the handler has not run); `outcome-unknown` (it may
   *   have); `handler-failed`, with the message of the error that it threw; `no-handler`; `busy`; `timeout` (it was
   *   still running at the deadline); `aborted`, `left`.
   */
  request<Reply = Value, Payload = Value>(
    peer: PeerId,
    payload: Payload & Storable<Payload>,
    options?: RequestOptions,
  ): Promise<NoInfer<Reply>>;
  request(peer: PeerId, payload: Value, options?: RequestOptions): Promise<Value>;
  request(peer: PeerId, payload: Value, options: RequestOptions = {}): Promise<Value> {
    return this.#services.request(peer, payload, options);
  }

  /**
   * Sends a request to the peer that is currently responsible for a key, which may be this peer. Works like
   * `lookup` followed by `request`, and retries if that peer has left in between. Adopted peers of closed tabs run no
   * handlers and are skipped.
   *
   * @throws TabringError as `request` does.
   */
  requestOwner<Reply = Value, Payload = Value>(
    key: string,
    payload: Payload & Storable<Payload>,
    options?: RequestOptions,
  ): Promise<NoInfer<Reply>>;
  requestOwner(key: string, payload: Value, options?: RequestOptions): Promise<Value>;
  async requestOwner(key: string, payload: Value, options: RequestOptions = {}): Promise<Value> {
    const endMs = this.environment.now() + checkTimeout(options.timeoutMs, CALL_TIMEOUT_MS);
    const left = (): RequestOptions => ({
      ...options,
      timeoutMs: Math.max(1, endMs - this.environment.now()),
    });
    for (;;) {
      const op = { type: 'lookup', key: idOf(checkKey(key)), needsHandlers: true } as const;
      const found = await this.#calls.read(op, left());
      assert(found.type === 'found', 'a lookup is answered with an owner');
      try {
        return await this.#services.request(found.owner.peer, payload, left());
      } catch (error) {
        const isGone = error instanceof TabringError && error.code === 'unreachable';
        if (!isGone || this.environment.now() >= endMs) throw error;
      }
    }
  }

  /**
   * Adds a handler for requests of other peers; returns a function that removes it. There is one handler for each
   * name, such as `chess/1`, and one without a name, so that libraries that share a ring each have their own. A
   * handler with a `merge` also answers questions to all peers: see `ask`. Throws TabringError `invalid-argument`
   * if the name is already in use.
   */
  handle<Payload = Value, Reply = Value>(
    handler: RequestHandler<Payload, Reply & Storable<Reply>>,
  ): () => void;
  handle(handler: RequestHandler): () => void;
  handle<Payload = Value, Reply = Value>(
    name: string,
    handler: RequestHandler<Payload, Reply & Storable<Reply>>,
  ): () => void;
  handle<Payload = Value, Answer = Value>(
    name: string,
    handler: RequestHandler<Payload, Answer>,
    options: HandleOptions<NoInfer<Answer>, NoInfer<Answer & Storable<Answer>>>,
  ): () => void;
  handle(name: string, handler: RequestHandler, options?: HandleOptions): () => void;
  handle(
    nameOrHandler: string | RequestHandler,
    handler?: RequestHandler,
    options: HandleOptions = {},
  ): () => void {
    const { handlers } = this.#services;
    return typeof nameOrHandler === 'function'
      ? handlers.add(undefined, nameOrHandler, {})
      : handlers.add(nameOrHandler, handler, options);
  }

  /**
   * Calls the handler of this name at every peer of the ring, including this one, and merges the answers on their
   * way back. Costs one message and one report per peer. Every peer needs a handler that answers
   * and merges: `ring.handle('count/1', () => 1, { merge: (a, b) => a + b })`.
   *
   * Answers that arrive too late are left out, as are those of peers without the handler, or whose handler throws:
   * `unanswered` counts them. No answer is included twice. An answer has at most 64 KiB, merged or not; if merged
   * answers do not fit, those of the fewest peers are left out.
   *
   * @throws TabringError `invalid-argument`, also when this peer has no such handler with a `merge`; `handler-failed`
   *   when `merge` throws here; `busy`; `outcome-unknown` when this peer restarted during the call; `timeout`,
   *   `aborted`, `left`.
   */
  ask<Answer = Value, Question = Value>(
    question: Question & Storable<Question>,
    options: AskOptions,
  ): Promise<AskResult<NoInfer<Answer>>>;
  ask(question: Value, options: AskOptions): Promise<AskResult>;
  ask(question: Value, options: AskOptions): Promise<AskResult> {
    return this.#services.ask(question, options);
  }

  /**
   * Adds middleware for the application's requests and messages. `request` wraps each call to a handler, at the
   * tab that sends the request and at the tab that answers it; `message` wraps the messages of `send`, `broadcast`
   * and `publish`, outgoing and incoming. Each receives the call and `next`, which continues with the call and
   * applies the changes that it is given. So an interceptor can measure a call, rewrite it, answer it, repeat it
   * elsewhere, or refuse it by throwing. Returns a function that removes the interceptor.
   *
   * The first interceptor added is the outermost: it sees a call first, and its result last. An error that it throws
   * rejects an outgoing call unchanged; an incoming request is answered with it (`handler-failed`, or `busy` for a
   * `TabringError` with that code), and an incoming message is dropped and a `problem` event fires. A message that is not passed to `next` is dropped: if outgoing,
   * its call rejects with `aborted`. All interceptors share the timeout of the call. Throws TabringError
   * `invalid-argument`.
   */
  intercept(interceptor: Interceptor): () => void {
    return this.#services.intercept(interceptor);
  }

  /**
   * Sends a value of at most 64 KiB to every other peer of the ring, which gets one `broadcast` event. Costs one
   * message per peer, passed on along a tree. Resolves when all peers have reported, or at the timeout: `unreached`
   * lists the parts of the ring from which no report came. A peer that is connected throughout is reached; one that
   * joins or is disconnected meanwhile may not be. (El-Ansary et al. 2003; Ghodsi 2006.)
   *
   * @throws TabringError `invalid-argument`; `busy`; `outcome-unknown` when this peer restarted during the call;
   *   `timeout`, `aborted`, `left`.
   */
  broadcast<T>(payload: T & Storable<T>, options?: CallOptions): Promise<BroadcastResult>;
  broadcast(payload: Value, options?: CallOptions): Promise<BroadcastResult>;
  broadcast(payload: Value, options: CallOptions = {}): Promise<BroadcastResult> {
    return this.#services.broadcast(payload, options);
  }

  /**
   * Calls `handler` with each pipe of this name that a peer opens with `connect`. Returns a function that stops
   * accepting; open pipes stay. Throws TabringError `invalid-argument`, also if the name is already in use; `left`.
   */
  accept(name: string, handler: PipeHandler): () => void {
    return this.#pipeGate().accept(name, handler);
  }

  /**
   * Opens a pipe to a peer that accepts this name: a direct stream of binary messages with back-pressure. Makes a
   * link to the peer if there is none.
   *
   * @throws TabringError `invalid-argument`; `unreachable` when no direct link opens before the timeout;
   *   `no-handler`, also from a release without pipes; `busy` when either tab has 64 pipes; `aborted`, `left`.
   */
  async connect(peer: PeerId, name: string, options: ConnectOptions = {}): Promise<Pipe> {
    return this.#pipeGate().connect(peer, name, options);
  }

  /** The group with this name, of 1 to 1,024 bytes. Throws TabringError `invalid-argument`. */
  group(name: string): Group {
    return this.#services.group(name);
  }

  /**
   * Exports this peer's identity, position and replicas as a file for `Tabring.import`. The
   * peer keeps running.
   *
   * @throws TabringError `store-failed`, `superseded`; `invalid-argument` when a custom
   *   store has no `read` method; `timeout`, `aborted`, `left`.
   */
  async export(options: CallOptions = {}): Promise<Blob> {
    const { signal } = options;
    const timeoutMs = checkTimeout(options.timeoutMs, CALL_TIMEOUT_MS);
    if (signal?.aborted) throw aborted(signal);
    this.#supervisor.checkNotLeft();
    const { givenUp, dispose } = giveUpAfter(timeoutMs, signal, this.environment);
    try {
      await Promise.race([this.#supervisor.ready, givenUp]);
      await Promise.race([this.#supervisor.session?.driver?.flush(), givenUp]);
      const { exportPeer } = await Promise.race([
        this.environment.external(portablePart.load()),
        givenUp,
      ]);
      return await Promise.race([exportPeer(this.#tab.store.store, this.#tab.network), givenUp]);
    } finally {
      dispose();
    }
  }

  /**
   * Asks the browser not to evict this site's data when it runs out of space; resolves to whether it agrees. Firefox
   * shows a prompt, and the promise is pending until the user answers. `join` asks only where that shows no prompt.
   */
  persist(): Promise<boolean> {
    return this.#tab.persist();
  }

  /**
   * For layers that keep data for use without the network. Marks this browser, so that later calls of `join` do not wait
   * for the ring. Does nothing if `storagePrefix` is null. Throws TabringError `left`.
   */
  enableOffline(): void {
    this.#supervisor.checkNotLeft();
    if (this.storagePrefix === null) return;
    this.#isOfflineEnabled = true;
    writeOfflineMark(this.#tab.network, this.lineage);
    this.#supervisor.changed();
  }

  /** Whether `enableOffline` has taken effect in this tab, for example because it has an offline collection. */
  get isOfflineEnabled(): boolean {
    return this.#isOfflineEnabled;
  }

  /** The current values of the settings that `configure` changes. */
  get configuration(): Required<Tuning> {
    return this.#supervisor.tuning;
  }

  /**
   * Changes settings of the running peer: how soon it suspects silent peers, how many links it keeps, when it repeats
   * unanswered requests, how much its pipes may upload. Settings that are not given keep their values. Changes take effect within seconds, and last
   * as long as this object. No setting affects the guarantees for data, and peers of one ring may differ in all of
   * them.
   *
   * Throws TabringError `invalid-argument` for an unknown setting or a value out of range, and then changes nothing;
   * `left`.
   */
  configure(changes: Partial<Tuning>): void {
    this.#supervisor.checkNotLeft();
    this.#supervisor.tune(joinedPart.use().checkTuning(changes));
  }

  /**
   * Limits the rate at which this tab accepts another peer's messages, requests, broadcasts and questions; `null`
   * removes the limit. Messages over the budget are dropped. Heartbeats, votes and replication are never limited.
   * Throws TabringError `invalid-argument`; `busy` when 256 peers have a budget; `left`.
   */
  limit(peer: PeerId, budget: Budget | null): void {
    this.#supervisor.checkNotLeft();
    this.#supervisor.limit(joinedPart.use().withBudget(this.#supervisor.budgets, peer, budget));
  }

  /**
   * Moves this peer to another position on the ring, with the same id and store. Its calls wait meanwhile, and its
   * observers continue. To other peers it looks like a reload. Replicas move in the background.
   *
   * @throws TabringError `invalid-argument`; `busy` when this tab's writes or requests do not end within two seconds
   *   (it has not moved); `conflict` when the position is taken; `timeout` (30 s by default), `aborted`, `left`.
   */
  relocate(position: number, options: CallOptions = {}): Promise<void> {
    return joinedPart.use().relocate(this.#supervisor, position as Id, options);
  }

  /** The peer's state at this moment, as plain data. */
  snapshot(): RingSnapshot {
    return joinedPart.use().takeSnapshot({
      network: this.network,
      status: this.#supervisor.status,
      session: this.#supervisor.session,
      members: this.#members,
      pipes: this.#pipes?.hub?.snapshot() ?? [],
      storage: () => this.#tab.storage,
      hasWebLocks: this.#tab.hasWebLocks,
      isStoreFull: this.#calls.isStoreFull,
    });
  }

  /**
   * Measurements of this tab's load and links, as plain data. Takes time in proportion to the stored items, unless
   * `slots` is false: then that list is empty.
   */
  metrics({ slots = true }: { readonly slots?: boolean } = {}): Metrics {
    this.#meter ??= new (joinedPart.use().Meter)(this.environment, this.#wrongSuspicions);
    if (this.status === 'left') this.#meter.stop();
    return this.#meter.take(this.#supervisor.session?.driver ?? null, slots);
  }

  /**
   * Calls `callback` once after `delayMs`, measured by `environment.now`. Unlike `setTimeout` it is not throttled in
   * hidden tabs, and it runs in virtual time in a simulation. Returns a function that cancels the timer; `leave` does
   * not. Throws TabringError `invalid-argument`.
   */
  after(delayMs: number, callback: () => void): () => void {
    checkFunction('callback', callback);
    return this.environment.after(checkDelay(delayMs), callback);
  }

  /** Like `addEventListener`, but typed. Returns a function that removes the listener. */
  on<K extends keyof TabringEventMap>(
    type: K,
    listener: (event: TabringEventMap[K]) => void,
  ): () => void {
    const untyped = listener as (event: Event) => void;
    this.addEventListener(type, untyped);
    return () => this.removeEventListener(type, untyped);
  }

  /**
   * Leaves the ring gracefully: when it resolves, other peers have this peer's data, and its store has been removed.
   * If that exceeds the timeout, or no other peer is online, the store stays in this browser for the next tab. It
   * closes all services that were opened on this ring. Calling it again does nothing.
   */
  leave(options: CallOptions = {}): Promise<void> {
    return this.#supervisor.leave(options);
  }

  /** Calls `leave`, for `await using`. */
  [asyncDispose](): Promise<void> {
    return this.leave();
  }

  #pipeGate(): PipeGate {
    this.#supervisor.checkNotLeft();
    this.#pipes ??= new (joinedPart.use().PipeGate)(this.#supervisor.pipePorts());
    return this.#pipes;
  }

  /** Returns true if the event changes neither the status nor the snapshot. */
  #onEvent(event: PeerEvent): boolean {
    if (this.#services.onEvent(event) || this.#observations.onEvent(event)) return true;
    if (event.type === 'transaction.traced') {
      this.dispatchEvent(new TransactionEvent(event.trace));
      return true;
    }
    if (event.type === 'version.outdated') this.dispatchEvent(new OutdatedEvent(event.version));
    if (event.type === 'lineage.over') this.#observations.onOtherNetwork();
    if (event.type === 'detector.alive') {
      const count = (this.#wrongSuspicions.get(event.peer) ?? 0) + 1;
      remember(this.#wrongSuspicions, event.peer, count, SUSPECT_COUNT_MAX);
    }
    this.#peerWatches?.onEvent(event);
    this.#pipes?.hub?.onEvent(event);
    return false;
  }
}

function isLocalRead({ consistency = 'linearizable' }: GetOptions): boolean {
  if (consistency === 'linearizable' || consistency === 'local') return consistency === 'local';
  throw new TabringError('invalid-argument', "consistency must be 'linearizable' or 'local'");
}
