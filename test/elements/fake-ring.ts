import type { Conflict } from '../../src/api/conflicts/conflict.ts';
import {
  ProblemEvent,
  RingChangeEvent,
  StatusChangeEvent,
  TraceEvent,
  TransactionEvent,
  type TraceEntry,
} from '../../src/api/events.ts';
import type {
  ReplicaSnapshot,
  RingMember,
  RingSnapshot,
} from '../../src/api/monitoring/snapshot.ts';
import type { CallOptions } from '../../src/api/options.ts';
import type { Tabring, TabringEventMap } from '../../src/api/tabring.ts';
import { TabringError } from '../../src/core/kernel/errors.ts';
import type { Id } from '../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import type { Value } from '../../src/core/kernel/value.ts';
import type { CommitTrace } from '../../src/core/transaction/transaction-contract.ts';
import { ownerOf, randomRing, replicasOf } from './fixtures.ts';

/** An object with the shape of a `Tabring` that does as it is told and counts what it is asked. */
export class FakeRing extends EventTarget {
  state: RingSnapshot;
  readonly values = new Map<string, Value>();
  /** Thrown by the next calls of the store, when set. */
  failure: TabringError | undefined;
  missing: Tabring['missing'] = null;
  lineage = { id: '1/founder', isContinuation: false };
  isOfflineEnabled = false;
  /** Listeners that are on at the moment. */
  listenerCount = 0;
  readonly calls: string[] = [];
  /** Answers of `survey` wait for this. */
  surveyGate: Promise<void> = Promise.resolve();
  surveysUnderWay = 0;
  surveysUnderWayMax = 0;
  #conflicts: readonly Conflict[] = [];
  readonly #timers = new Set<() => void>();

  constructor(state: RingSnapshot = randomRing(5)) {
    super();
    this.state = state;
  }

  /** The same object where the real class is asked for, whose private parts nobody outside uses. */
  get asTabring(): Tabring {
    return this as unknown as Tabring;
  }

  get network(): string {
    return this.state.network;
  }
  get id(): PeerId {
    return this.state.self!.peer;
  }
  get position(): Id {
    return this.state.self!.position;
  }
  get status(): RingSnapshot['status'] {
    return this.state.status;
  }

  snapshot(): RingSnapshot {
    this.calls.push('snapshot');
    return this.state;
  }

  on<K extends keyof TabringEventMap>(type: K, listener: (event: TabringEventMap[K]) => void) {
    const untyped = listener as (event: Event) => void;
    this.addEventListener(type, untyped);
    this.listenerCount++;
    return (): void => {
      this.removeEventListener(type, untyped);
      this.listenerCount--;
    };
  }

  async put(key: string, value: Value): Promise<void> {
    this.#call(`put ${key}`);
    this.values.set(key, value);
  }

  async get(key: string): Promise<Value | undefined> {
    this.#call(`get ${key}`);
    return this.values.get(key);
  }

  async delete(key: string): Promise<void> {
    this.#call(`delete ${key}`);
    this.values.delete(key);
  }

  async lookup(key: string) {
    this.#call(`lookup ${key}`);
    return { position: 0 as Id, owner: ownerOf(0 as Id, this.#refs), hops: 1 };
  }

  async replicas(key: string): Promise<readonly ReplicaSnapshot[]> {
    this.#call(`replicas ${key}`);
    return replicasOf(key, this.#refs);
  }

  async survey(_options?: CallOptions): Promise<readonly RingMember[]> {
    this.#call('survey');
    this.surveysUnderWay++;
    this.surveysUnderWayMax = Math.max(this.surveysUnderWayMax, this.surveysUnderWay);
    await this.surveyGate;
    this.surveysUnderWay--;
    return this.state.members;
  }

  observeConflicts(observer: (conflicts: readonly Conflict[]) => void): () => void {
    if (this.status === 'left') throw new TabringError('left', 'the ring has left');
    const tell = (): void => observer(this.#conflicts);
    this.addEventListener('conflicts', tell);
    this.listenerCount++;
    tell();
    return (): void => {
      this.removeEventListener('conflicts', tell);
      this.listenerCount--;
    };
  }

  async resolveConflict(id: string, use: 'kept' | 'other'): Promise<boolean> {
    this.#call(`resolve ${id} ${use}`);
    const before = this.#conflicts;
    this.setConflicts(before.filter(conflict => conflict.id !== id));
    return this.#conflicts.length < before.length;
  }

  /** Replaces the list of conflicts, and calls its observers. */
  setConflicts(conflicts: readonly Conflict[]): void {
    this.#conflicts = conflicts;
    this.dispatchEvent(new Event('conflicts'));
  }

  setRole(): void {}

  after(_delayMs: number, callback: () => void): () => void {
    this.#timers.add(callback);
    return () => void this.#timers.delete(callback);
  }

  /** Fires the timers of `after`. */
  passTime(): void {
    const due = [...this.#timers];
    this.#timers.clear();
    for (const callback of due) callback();
  }

  async close(): Promise<void> {
    this.#call('close');
    this.state = { ...this.state, status: 'left' };
  }

  /** The ring looks different from now on, and says so. */
  change(state: RingSnapshot): void {
    const before = this.state.status;
    this.state = state;
    this.dispatchEvent(new RingChangeEvent());
    if (before !== state.status) this.dispatchEvent(new StatusChangeEvent(state.status));
  }

  trace(text: string, topic: TraceEntry['topic'] = 'ring', atMs = Date.now()): void {
    this.dispatchEvent(new TraceEvent({ atMs, topic, text }));
  }

  commit(trace: CommitTrace): void {
    this.dispatchEvent(new TransactionEvent(trace));
  }

  problem(error: TabringError): void {
    this.dispatchEvent(new ProblemEvent(error));
  }

  get #refs() {
    return this.state.members.map(member => member.ref);
  }

  #call(text: string): void {
    this.calls.push(text);
    if (this.failure !== undefined && !['survey', 'close'].includes(text)) throw this.failure;
  }
}
