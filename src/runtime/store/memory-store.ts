import { isValue } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Change, Durability, PeerId, StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { copyChanges, copyValue, STORE_TABLES } from './changes.ts';
import {
  closedError,
  supersededError,
  type DamagedRecord,
  type PortableStore,
  type StoreContent,
  type StoreImage,
  type StoreRecord,
} from './peer-store.ts';
import { createPeerId } from './store-name.ts';
import { WriteQueue } from './write-queue.ts';

/** The data that several `MemoryStore`s can open one after the other, as tabs open a database. */
export class MemoryDisk {
  readonly peer: PeerId;
  /** 0 before the first open, and after a `destroy`. */
  incarnation = 0;
  readonly tables: ReadonlyMap<StoreTable, Map<string, Value>> = new Map(
    STORE_TABLES.map(table => [table, new Map()]),
  );

  /** Maximum number of records; more are refused, as by a full disk. May be changed at any time. */
  recordCountMax = Infinity;

  constructor(peer: PeerId = createPeerId()) {
    this.peer = peer;
  }

  get recordCount(): number {
    return [...this.tables.values()].reduce((sum, { size }) => sum + size, 0);
  }
}

/**
 * A store that is lost with the page. For pages without other storage (plain http), and for tests: it follows the
 * rules of `PeerStore` as strictly as one on disk.
 */
export class MemoryStore implements PortableStore {
  readonly kind = 'memory';
  /** Never called: memory lasts as long as the page. */
  onLost: ((error: TabringError) => void) | null = null;
  readonly #disk: MemoryDisk;
  #writes: WriteQueue | null = null;
  #incarnation = 0;
  #isClosed = false;

  constructor(disk: MemoryDisk = new MemoryDisk()) {
    this.#disk = disk;
  }

  async open(): Promise<StoreImage> {
    if (this.#isClosed) throw closedError();
    await this.#writes?.drain();
    const incarnation = ++this.#disk.incarnation;
    this.#incarnation = incarnation;
    this.#writes = new WriteQueue(changes => this.#commit(changes, incarnation));
    return this.#image();
  }

  async read(): Promise<StoreImage> {
    if (!(await this.isCurrent())) throw supersededError();
    return this.#image();
  }

  async restore({ peer, incarnation, records }: StoreContent): Promise<void> {
    if (this.#isClosed) throw closedError();
    const disk = this.#disk;
    if (peer !== disk.peer) {
      throw new TabringError('store-failed', 'this is the store of another peer');
    }
    if (disk.incarnation > 0 || disk.recordCount > 0) {
      throw new TabringError('store-failed', 'a store of this peer already exists');
    }
    const changes = copyChanges(records);
    if (changes.length > disk.recordCountMax) throw fullError();
    for (const { table, key, value } of changes) {
      if (value !== undefined) disk.tables.get(table)?.set(key, value);
    }
    disk.incarnation = incarnation;
  }

  async write(changes: readonly Change[], durability: Durability): Promise<void> {
    return this.#opened().write(copyChanges(changes), durability);
  }

  async isCurrent(): Promise<boolean> {
    this.#opened();
    return this.#disk.incarnation === this.#incarnation;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writes?.drain();
  }

  async destroy(): Promise<void> {
    if (this.#isClosed) throw closedError();
    if (this.#writes !== null && !(await this.isCurrent())) throw supersededError();
    await this.close();
    this.#disk.incarnation = 0;
    for (const content of this.#disk.tables.values()) content.clear();
  }

  #opened(): WriteQueue {
    if (this.#isClosed || this.#writes === null) throw closedError();
    return this.#writes;
  }

  #image(): StoreImage {
    const { peer, incarnation, tables } = this.#disk;
    const records: StoreRecord[] = [];
    const damaged: DamagedRecord[] = [];
    for (const [table, content] of tables) {
      for (const [key, value] of content) {
        // Other code that has the disk may write invalid values to it.
        if (isValue(value)) records.push({ table, key, value: copyValue(value) });
        else damaged.push({ table, key });
      }
    }
    return { peer, incarnation, records, damaged };
  }

  async #commit(changes: readonly Change[], incarnation: number): Promise<void> {
    if (this.#disk.incarnation !== incarnation) throw supersededError();
    // Counts all of them as new records: the limit need not be exact.
    const putCount = changes.filter(({ value }) => value !== undefined).length;
    if (putCount > 0 && this.#disk.recordCount + putCount > this.#disk.recordCountMax) {
      throw fullError();
    }
    for (const { table, key, value } of changes) {
      if (value === undefined) this.#disk.tables.get(table)?.delete(key);
      else this.#disk.tables.get(table)?.set(key, value);
    }
  }
}

function fullError(): TabringError {
  return new TabringError('store-full', 'the in-memory store has reached its record limit');
}
