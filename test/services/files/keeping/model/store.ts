import type { RowTransaction } from '../../../../../src/services/files/keeping/port.ts';
import type { RangeOptions, RangePage, Value } from '../../../../../src/index.ts';
import type { Clock } from './clock.ts';

/** The ring remembers a deletion for about this long. */
const DELETION_MS = 90_000;

/** Each write makes a new object, so identity stands for the version. */
type Cell = { readonly value: Value };
type Entry = readonly [sortKey: string, cell: Cell];

export interface Write {
  readonly partition: string;
  readonly sortKey: string;
  readonly value: Value | undefined;
}

/** The rows of one lineage, with the merge rules of docs/reference/guarantees.md. */
export class Store {
  readonly id: string;
  /** The lineages whose rows have all arrived here. */
  readonly merged = new Set<string>();
  readonly #clock: Clock;
  readonly #partitions = new Map<string, Map<string, Cell>>();
  readonly #deletedAt = new Map<string, number>();
  /** For a continuation: the rows that it began with. */
  #origin: Store | null = null;

  constructor(id: string, clock: Clock) {
    this.id = id;
    this.#clock = clock;
  }

  get isContinuation(): boolean {
    return this.#origin !== null;
  }

  rows(partition: string): Map<string, Cell> {
    if (!this.#partitions.has(partition)) this.#partitions.set(partition, new Map());
    return this.#partitions.get(partition)!;
  }

  /** A lineage that goes on from this one's rows. */
  continued(id: string): Store {
    const continuation = this.#copy(id);
    continuation.#origin = this.#copy(id);
    for (const former of this.merged) continuation.merged.add(former);
    return continuation;
  }

  range(partition: string, { prefix = '', after = '', limit = 100 }: RangeOptions): Entry[] {
    const found: Entry[] = [];
    for (const entry of this.rows(partition)) {
      if (entry[0].startsWith(prefix) && entry[0] > after) found.push(entry);
    }
    return found.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, limit);
  }

  write({ partition, sortKey, value }: Write): void {
    if (value !== undefined) this.rows(partition).set(sortKey, { value });
    else if (this.rows(partition).delete(sortKey)) {
      this.#deletedAt.set(`${partition} ${sortKey}`, this.#clock.nowMs);
    }
  }

  /** What this lineage offers when it merges: all rows, or for a continuation its changes. */
  offers(): Write[] {
    const offers: Write[] = [];
    for (const [partition, rows] of this.#partitions) {
      const origin = this.#origin?.rows(partition);
      for (const sortKey of new Set([...rows.keys(), ...(origin?.keys() ?? [])])) {
        const cell = rows.get(sortKey);
        if (cell !== origin?.get(sortKey)) offers.push({ partition, sortKey, value: cell?.value });
      }
    }
    return offers;
  }

  /** Takes an offer of `from`, unless this lineage has changed the row too. Returns whether it did. */
  accept(from: Store, offer: Write): boolean {
    const { partition, sortKey } = offer;
    const deletedAt = this.#deletedAt.get(`${partition} ${sortKey}`) ?? -Infinity;
    const isUnchanged =
      this.rows(partition).get(sortKey) === from.#origin?.rows(partition).get(sortKey);
    if (!isUnchanged || this.#clock.nowMs - deletedAt < DELETION_MS) return false;
    this.write(offer);
    return true;
  }

  #copy(id: string): Store {
    const copy = new Store(id, this.#clock);
    for (const [name, rows] of this.#partitions) copy.#partitions.set(name, new Map(rows));
    return copy;
  }
}

export function pageOf(entries: readonly Entry[], { limit = 100 }: RangeOptions): RangePage {
  const next = entries.length === limit ? entries.at(-1)![0] : null;
  return { entries: entries.map(([sortKey, { value }]) => [sortKey, value]), next };
}

/** One attempt of an optimistic transaction. It may commit only if all that it has read is unchanged. */
export class Attempt implements RowTransaction {
  readonly store: Store;
  readonly #writes = new Map<string, Write>();
  readonly #checks: (() => boolean)[] = [];
  readonly #onRead: (sortKey: string) => Promise<void>;

  /** `onRead` resolves when the read takes place. */
  constructor(store: Store, onRead: (sortKey: string) => Promise<void>) {
    this.store = store;
    this.#onRead = onRead;
  }

  get isCurrent(): boolean {
    return this.#checks.every(check => check());
  }

  get writes(): Write[] {
    return [...this.#writes.values()];
  }

  partition(partition: string): ReturnType<RowTransaction['partition']> {
    const rows = this.store.rows(partition);
    const put = (sortKey: string, value?: Value): void =>
      void this.#writes.set(`${partition} ${sortKey}`, { partition, sortKey, value });
    return {
      put,
      delete: sortKey => put(sortKey),
      insertAll: () => {
        throw new Error('the model has no batches');
      },
      get: async sortKey => {
        const written = this.#writes.get(`${partition} ${sortKey}`);
        if (written) return written.value;
        await this.#onRead(sortKey);
        const cell = rows.get(sortKey);
        this.#checks.push(() => rows.get(sortKey) === cell);
        return cell?.value;
      },
      range: async (range = {}) => {
        await this.#onRead(range.prefix ?? '');
        const seen = this.store.range(partition, range);
        this.#checks.push(() => {
          const now = this.store.range(partition, range);
          return now.length === seen.length && now.every(([, cell], i) => cell === seen[i]![1]);
        });
        return pageOf(seen, range);
      },
    };
  }
}
