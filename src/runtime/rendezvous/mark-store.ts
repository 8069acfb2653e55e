/** A browser that has a network's data. */
export type Keeper = {
  readonly id: string;
  readonly lineage: string;
  /** For a page that has the data only in memory: when its entry ends, by the wall clock. Otherwise null. */
  readonly untilMs: number | null;
};

/** Says that a network has data. */
export type Mark = {
  /** Never empty. */
  readonly keepers: readonly Keeper[];
  /** More browsers have had the data than `keepers` lists. */
  readonly isCrowd: boolean;
  /** When a keeper was last connected, by the wall clock; null if unknown. */
  readonly seenAtMs: number | null;
  /** A few characters of the hash of the address that has created the mark; empty if that is unknown. */
  readonly source: string;
};

/** Returns its argument to change nothing, and null to end the mark. A store may call it several times. */
export type MarkEdit = (mark: Mark | null) => Mark | null;

/** Keeps marks by the hash of their network's name. A call resolves only with a mark that would outlast a crash. */
export interface MarkStore {
  /** Whether other processes change the marks too. */
  readonly isShared: boolean;
  read(network: string): Promise<Mark | null>;
  /** Edits the mark atomically, and resolves with the result. The updates of one network run in the order of the calls. */
  update(network: string, edit: MarkEdit): Promise<Mark | null>;
  /** Removes the marks whose `endOf` has passed. */
  expire(nowMs: number): Promise<void>;
}

/** The most marks in a database. */
export const MARK_COUNT_MAX = 100_000;

/** The most memory of all marks. That is about as many, with one keeper each. */
const BYTES_MAX = 40 * 2 ** 20;

/** About what a mark takes in memory, and each of its keepers beside the text. */
const MARK_BYTES = 240;
const KEEPER_BYTES = 120;

/** When the last keeper's entry ends; null if a browser keeps the data on disk. */
export function endOf({ keepers }: Mark): number | null {
  const endMs = Math.max(...keepers.map(keeper => keeper.untilMs ?? Infinity));
  return endMs === Infinity ? null : endMs;
}

/** A flood of names makes only such marks, so a full store evicts them first. */
export function isSingle({ keepers, isCrowd }: Mark): boolean {
  return keepers.length === 1 && !isCrowd;
}

export type MemoryMarkStoreOptions = {
  readonly bytesMax?: number | undefined;
  /** Called for each change, also for an eviction. */
  readonly onChange?: (network: string, mark: Mark | null) => void;
};

/**
 * Keeps marks in memory. When it is full, a change evicts marks of the source that takes the most, so that one address
 * displaces only its own marks. Among those, the least recently changed one with a single keeper goes first.
 */
export class MemoryMarkStore implements MarkStore {
  readonly isShared = false;
  readonly #options: MemoryMarkStoreOptions;
  /** In the order of their last change. */
  readonly #marks = new Map<string, Mark>();
  readonly #bytesBySource = new Map<string, number>();
  #bytes = 0;

  constructor(options: MemoryMarkStoreOptions = {}) {
    this.#options = options;
  }

  /** In the order of their last change. */
  get all(): ReadonlyMap<string, Mark> {
    return this.#marks;
  }

  get count(): number {
    return this.#marks.size;
  }

  /** An estimate of their memory. */
  get bytes(): number {
    return this.#bytes;
  }

  read(network: string): Promise<Mark | null> {
    return Promise.resolve(this.#marks.get(network) ?? null);
  }

  update(network: string, edit: MarkEdit): Promise<Mark | null> {
    const before = this.#marks.get(network) ?? null;
    const after = edit(before);
    if (after !== before) this.set(network, after);
    return Promise.resolve(after);
  }

  expire(nowMs: number): Promise<void> {
    for (const [network, mark] of this.#marks) {
      if (nowMs >= (endOf(mark) ?? Infinity)) this.set(network, null);
    }
    return Promise.resolve();
  }

  set(network: string, mark: Mark | null): void {
    const { bytesMax = BYTES_MAX, onChange } = this.#options;
    const before = this.#marks.get(network);
    if (before) this.#hold(before.source, -bytesOf(before));
    this.#marks.delete(network);

    if (mark) {
      while (this.#marks.size > 0 && this.#bytes + bytesOf(mark) > bytesMax) this.#evict();
      this.#marks.set(network, mark);
      this.#hold(mark.source, bytesOf(mark));
    }
    onChange?.(network, mark);
  }

  #hold(source: string, step: number): void {
    const bytes = (this.#bytesBySource.get(source) ?? 0) + step;
    if (bytes > 0) this.#bytesBySource.set(source, bytes);
    else this.#bytesBySource.delete(source);
    this.#bytes += step;
  }

  #evict(): void {
    let greediest = { source: '', bytes: 0 };
    for (const [source, bytes] of this.#bytesBySource) {
      if (bytes > greediest.bytes) greediest = { source, bytes };
    }

    let oldest: string | undefined;
    for (const [network, mark] of this.#marks) {
      if (mark.source !== greediest.source) continue;
      if (isSingle(mark)) return this.set(network, null);
      oldest ??= network;
    }
    if (oldest !== undefined) this.set(oldest, null);
  }
}

function bytesOf({ keepers }: Mark): number {
  const sizes = keepers.map(({ id, lineage }) => KEEPER_BYTES + id.length + lineage.length);
  return sizes.reduce((sum, size) => sum + size, MARK_BYTES);
}
