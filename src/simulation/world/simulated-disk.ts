import { TabringError } from '../../core/kernel/errors.ts';
import type { Change, Durability, Hold, PeerId } from '../../core/kernel/machine.ts';
import type { PeerMessage } from '../../core/peer/protocol.ts';
import { WriteGate, type GateStore } from '../../core/peer/write-gate.ts';
import type { OnDisk } from '../../core/replication/content/large-values.ts';
import type { TransactionId } from '../../core/replication/locks/plan.ts';
import type { Placement } from '../../core/replication/views/placement.ts';
import type { Random } from './random.ts';
import type { SimulatedStore } from './simulated-store.ts';

/**
 * The part of the current write that is on the disk after a crash.
 * - `lost`: nothing.
 * - `prefix`: all or nothing: it was durable, but had not been reported yet.
 * - `torn`: only some of its records; the others are unreadable.
 */
export type CrashedWrites = 'lost' | 'prefix' | 'torn';

/** What a disk needs of its environment. */
export interface DiskWorld {
  readonly random: Random;
  after(delayMs: number, happening: () => void): void;
  send(to: PeerId, message: PeerMessage): void;
  /** Null until the peer holds replicas. */
  placement(): Placement | null;
  count(name: string): void;
  /** Called when this run of the peer can no longer use the store. */
  lose(error: TabringError): void;
  onRefused?(): void;
  onFull?(error: TabringError): void;
  onRoom?(): void;
  /** Makes a write when the machine's store is free; if missing, each write takes a random time. */
  write?(go: () => void): void;
}

export type DiskOptions = {
  readonly store: SimulatedStore;
  readonly incarnation: number;
  /** Maximum time until a write is durable. */
  readonly writeMsMax: number;
  /** Takes the writes instead of `store`, as the log of a vault does. */
  readonly remote?: GateStore;
};

type OnWritten = Parameters<GateStore['write']>[2];

/** The disk of one run of a peer: connects the write gate of real pages to a simulated store. */
export class SimulatedDisk implements GateStore {
  onLost: GateStore['onLost'] = null;
  readonly #options: DiskOptions;
  readonly #world: DiskWorld;
  readonly #gate: WriteGate;
  /** The changes that the store is writing. */
  #underWay: readonly Change[] | null = null;
  #waiting: { readonly ticket: number; readonly happening: () => void }[] = [];
  /** Number of writes of the peer so far. */
  #count = 0;
  /** Number of these writes that the store has completed. */
  #givenCount = 0;
  #isOver = false;

  constructor(options: DiskOptions, world: DiskWorld) {
    this.#options = options;
    this.#world = world;
    this.#gate = new WriteGate({
      store: options.remote ?? this,
      after: (delayMs, callback) => this.#after(delayMs, callback),
      placement: () => world.placement(),
      send: (to, message) => world.send(to, message),
      count: name => world.count(name),
      onRefused: () => world.onRefused?.(),
      onFull: error => world.onFull?.(error),
      onRoom: () => world.onRoom?.(),
      onLost: error => world.lose(error),
    });
  }

  /** Whether the store is writing. */
  get isWriting(): boolean {
    return this.#underWay !== null;
  }

  persist(changes: readonly Change[], durability: Durability): void {
    this.#count += 1;
    this.#gate.write(changes, durability);
  }

  send(to: PeerId, message: PeerMessage, hold: Hold): void {
    this.#gate.send(to, message, hold);
  }

  takeBackVotes(id: TransactionId): boolean {
    return this.#gate.takeBackVotes(id);
  }

  readValue(of: OnDisk, onBytes: (bytes: Uint8Array) => void): void {
    this.#gate.read(of, onBytes);
  }

  /** See `WriteGate.flush`. */
  flush(go: () => void): void {
    this.#gate.flush(go);
  }

  /** Calls `happening` once all writes so far are durable; never if the peer crashes before. */
  whenDurable(happening: () => void): void {
    if (this.#givenCount === this.#count) return happening();
    this.#waiting.push({ ticket: this.#count, happening });
  }

  /** The tab is gone. */
  crash(how: CrashedWrites): void {
    this.#isOver = true;
    this.#gate.stop();
    this.#waiting = [];
    const changes = this.#underWay;
    this.#underWay = null;
    const { store, incarnation } = this.#options;
    if (how === 'lost' || !changes?.length || store.isFull) return;
    if (how === 'torn') store.tear(changes, this.#world.random.below(changes.length));
    else if (this.#world.random.below(2) === 0) store.commit(changes, incarnation);
  }

  write(changes: readonly Change[], _: Durability, onDone: OnWritten): void {
    const count = this.#count;
    this.#underWay = changes;
    const { write, random } = this.#world;
    const go = (): void => {
      if (this.#isOver) return;
      this.#underWay = null;
      this.#end(this.#commit(changes), count, onDone);
    };
    if (write) write(go);
    else this.#world.after(random.between(0, this.#options.writeMsMax), go);
  }

  read(key: string, onRead: (record: unknown) => void): void {
    const record = this.#options.store.readItem(key);
    this.#after(this.#world.random.between(0, this.#options.writeMsMax), () => onRead(record));
  }

  suspect(): void {
    this.#options.store.suspect();
  }

  writeAgain(changes: readonly Change[], _: () => boolean, onDone: OnWritten): void {
    this.write(changes, 'strict', onDone);
  }

  get makeRoom(): GateStore['makeRoom'] {
    if (!this.#options.store.hasReserve) return undefined;
    return (changes, _, onDone) => {
      this.#world.after(this.#world.random.between(0, this.#options.writeMsMax), () => {
        if (!this.#isOver) onDone(this.#commit(changes, true));
      });
    };
  }

  #commit(changes: readonly Change[], usesReserve = false): TabringError | null {
    const { store, incarnation } = this.#options;
    const outcome = store.commit(changes, incarnation, usesReserve);
    if (outcome === 'written') return null;
    if (outcome === 'full') return new TabringError('store-full', 'the store is full');
    return new TabringError('superseded', 'another tab has taken this store over');
  }

  #end(error: TabringError | null, count: number, onDone: OnWritten): void {
    if (!error) {
      this.#givenCount = count;
      const due = this.#waiting.filter(({ ticket }) => ticket <= count);
      this.#waiting = this.#waiting.filter(({ ticket }) => ticket > count);
      for (const { happening } of due) happening();
    }
    onDone(error);
  }

  #after(delayMs: number, callback: () => void): () => void {
    let isWanted = true;
    this.#world.after(delayMs, () => {
      if (isWanted && !this.#isOver) callback();
    });
    return () => void (isWanted = false);
  }
}
