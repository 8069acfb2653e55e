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

export const MARK_COUNT_MAX = 100_000;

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
  readonly countMax?: number | undefined;
  /** Called for each change, also for an eviction. */
  readonly onChange?: (network: string, mark: Mark | null) => void;
};

/**
 * Keeps marks in memory. When it is full, a new mark evicts one of the source that has the most, so that one address
 * displaces only its own marks. Among those, the least recently changed one with a single keeper goes first.
 */
export class MemoryMarkStore implements MarkStore {
  readonly isShared = false;
  readonly #options: MemoryMarkStoreOptions;
  /** In the order of their last change. */
  readonly #marks = new Map<string, Mark>();
  readonly #countsBySource = new Map<string, number>();

  constructor(options: MemoryMarkStoreOptions = {}) {
    this.#options = options;
  }

  /** In the order of their last change. */
  get all(): ReadonlyMap<string, Mark> {
    return this.#marks;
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
    const { countMax = MARK_COUNT_MAX, onChange } = this.#options;
    const before = this.#marks.get(network);
    if (before) this.#count(before.source, -1);
    this.#marks.delete(network);

    if (mark) {
      if (this.#marks.size >= countMax) this.#evict();
      this.#marks.set(network, mark);
      this.#count(mark.source, 1);
    }
    onChange?.(network, mark);
  }

  #count(source: string, step: number): void {
    const count = (this.#countsBySource.get(source) ?? 0) + step;
    if (count > 0) this.#countsBySource.set(source, count);
    else this.#countsBySource.delete(source);
  }

  #evict(): void {
    let greediest = { source: '', count: 0 };
    for (const [source, count] of this.#countsBySource) {
      if (count > greediest.count) greediest = { source, count };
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
