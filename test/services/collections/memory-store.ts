import type {
  PartitionStore,
  StoreCallOptions,
  StoreChange,
  StorePage,
  StorePartition,
  StoreRange,
  StoreTransaction,
  StoreTransactionPartition,
} from '../../../src/services/collections/support/store.ts';
import { compareKeys } from '../../../src/services/collections/model/sort-key.ts';
import { checkKey, decodeValue, encodeValue } from '../../../src/api/arguments.ts';
import { TabringError, type Value } from '../../../src/index.ts';
import { sleep } from '../../../src/kit/waiting.ts';
import { clock } from './tasks.ts';

const ITEMS_MAX = 10_000;
const PARTITION_BYTES_MAX = 16 * 2 ** 20;
const TRANSACTION_KEYS_MAX = 256;
const TRANSACTION_BYTES_MAX = 1.5 * 2 ** 20;
const ATTEMPTS_MAX = 100;
const LIMIT_MAX = 1_000;
/** After so many attempts others let a transaction go first. */
const PATIENT_ATTEMPTS = 20;

/** A deleted item keeps its version. */
type Item = { readonly bytes: Uint8Array | null; readonly version: number };
type Write = { readonly partition: string; readonly sortKey: string; bytes: Uint8Array | null };
type Observer = {
  readonly partition: string;
  readonly range: StoreRange;
  readonly tell: (changes: readonly StoreChange[]) => void;
};

const refused = (message: string, limit?: TabringError['limit']): TabringError =>
  new TabringError('invalid-argument', message, { limit });

/**
 * Ordered partitions as a ring has them, in memory and strict: every call takes a while, transactions
 * are optimistic and run again when what they have read is another one, and whatever is beyond a limit
 * is refused.
 */
export class MemoryStore implements PartitionStore {
  readonly environment = clock.environment;
  readonly #partitions = new Map<string, Map<string, Item>>();
  readonly #observers = new Set<Observer>();
  readonly #random: () => number;
  #isInside = false;
  /** The transaction that the others let go first. */
  #first: symbol | undefined;
  /** Transactions that had to run again. */
  conflictCount = 0;
  commitCount = 0;
  readCount = 0;
  /** Whatever is read or written waits for this. */
  gate: Promise<void> | undefined;

  /** Whether transactions have `insertAll`, which a store may lack. */
  readonly hasBatches: boolean;
  /** Whether a transaction may exceed the ordinary limits, as in a ring. */
  readonly hasLargeTransactions: boolean;

  constructor({
    random = () => clock.environment.random(),
    hasBatches = false,
    hasLargeTransactions = false,
  } = {}) {
    this.hasLargeTransactions = hasLargeTransactions;
    this.hasBatches = hasBatches;
    this.#random = random;
  }

  get observerCount(): number {
    return this.#observers.size;
  }

  /** The same data through another object, as another tab has it. */
  newTab(): PartitionStore {
    return {
      environment: this.environment,
      partition: name => this.partition(name),
      transaction: (work, options) => this.transaction(work, options),
    };
  }

  /** Names of the partitions that have an item. */
  partitionNames(): string[] {
    return [...this.#partitions.keys()].filter(name => this.sizeOf(name) > 0);
  }

  sizeOf(partition: string): number {
    const items = this.#partitions.get(partition) ?? new Map<string, Item>();
    return [...items.values()].filter(({ bytes }) => bytes !== null).length;
  }

  partition(name: string): StorePartition {
    checkKey(name);
    return {
      get: async (sortKey, options) => {
        await this.#travel(options);
        return valueOf(this.item(name, checkKey(sortKey)));
      },
      range: async range => {
        this.#checkOutside();
        const checked = checkRange(range);
        await this.#travel(range);
        return this.read(name, checked, new Map()).page;
      },
      observe: (range, tell) => {
        const observer: Observer = { partition: name, range, tell };
        this.#observers.add(observer);
        const { page } = this.read(name, { ...range, limit: Infinity }, new Map());
        const changes = page.entries.map(([sortKey, value]) => ({ sortKey, value, isGap: false }));
        if (changes.length > 0) this.#tell(observer, changes);
        return () => void this.#observers.delete(observer);
      },
    };
  }

  async transaction<T>(
    work: (transaction: StoreTransaction) => Promise<T>,
    options: StoreCallOptions = {},
  ): Promise<T> {
    this.#checkOutside();
    const { signal, timeoutMs = 10_000 } = options;
    const deadline = this.environment.now() + timeoutMs;
    const name = Symbol('transaction');
    try {
      for (
        let attempt = 0;
        attempt < ATTEMPTS_MAX && this.environment.now() < deadline;
        attempt++
      ) {
        if (signal?.aborted) throw new TabringError('aborted', 'aborted');
        if (attempt >= PATIENT_ATTEMPTS) this.#first ??= name;
        const run = new TransactionRun(this, () => this.#travel(options));
        const result = await run.result(tx => this.#callInside(() => work(tx)));
        await this.#letPass(name);
        if (run.isStillSo()) {
          if ('error' in result) throw result.error;
          this.#checkSizes(run.writes());
          this.#commit(run.writes());
          return result.value;
        }
        this.conflictCount += 1;
      }
      throw new TabringError('conflict', 'others were in the way of all attempts');
    } finally {
      if (this.#first === name) this.#first = undefined;
    }
  }

  /** As on a ring: while the function of a transaction is being called, no other one begins, nor reads a range. */
  #callInside<T>(call: () => T): T {
    this.#isInside = true;
    try {
      return call();
    } finally {
      this.#isInside = false;
    }
  }

  #checkOutside(): void {
    if (this.#isInside) throw refused('a transaction cannot be begun inside another one');
  }

  /** For a while, and not for good: it may be waiting for this one. */
  async #letPass(name: symbol): Promise<void> {
    await this.#travel();
    for (let wait = 0; wait < 100 && (this.#first ?? name) !== name; wait++) await this.#travel();
  }

  item(partition: string, sortKey: string): Item | undefined {
    return this.#partitions.get(partition)?.get(sortKey);
  }

  /** A range as it is, with what a transaction has written over it; and what it stands on. */
  read(
    partition: string,
    range: StoreRange,
    written: ReadonlyMap<string, Uint8Array | null>,
  ): { readonly page: StorePage; readonly basis: string } {
    const { limit = 100, reverse = false } = range;
    const items = this.#partitions.get(partition) ?? new Map<string, Item>();
    const found = new Map<string, Uint8Array>();
    const basis: string[] = [];
    for (const [key, { bytes }] of items) if (bytes && isWithin(key, range)) found.set(key, bytes);
    for (const [key, bytes] of written) {
      if (bytes && isWithin(key, range)) found.set(key, bytes);
      else found.delete(key);
    }
    const keys = [...found.keys()].toSorted((a, b) => compareKeys(a, b) * (reverse ? -1 : 1));
    const shown = keys.slice(0, limit);
    const next = shown.length < keys.length ? (shown.at(-1) ?? null) : null;
    // Only what has been seen must stay so: up to the last entry if there are more.
    for (const [key, { bytes, version }] of items) {
      const isSeen = next === null || compareKeys(key, next) * (reverse ? -1 : 1) <= 0;
      if (bytes && isSeen && isWithin(key, range)) basis.push(`${version} ${key}`);
    }
    const entries = shown.map(key => [key, decodeValue(found.get(key)!)] as const);
    return { page: { entries, next }, basis: basis.toSorted().join('\n') };
  }

  #commit(writes: readonly Write[]): void {
    const changes = new Map<string, StoreChange[]>();
    for (const { partition, sortKey, bytes } of writes) {
      const items = this.#partitions.get(partition) ?? new Map<string, Item>();
      this.#partitions.set(partition, items);
      items.set(sortKey, { bytes, version: (items.get(sortKey)?.version ?? 0) + 1 });
      const change = { sortKey, value: valueOf({ bytes }), isGap: false };
      changes.set(partition, [...(changes.get(partition) ?? []), change]);
    }
    this.commitCount += 1;
    for (const observer of this.#observers) {
      const seen = (changes.get(observer.partition) ?? []).filter(({ sortKey }) =>
        isWithin(sortKey, observer.range),
      );
      if (seen.length > 0) this.#tell(observer, seen);
    }
  }

  /** Throws if a partition would be too large. */
  #checkSizes(writes: readonly Write[]): void {
    for (const name of new Set(writes.map(({ partition }) => partition))) {
      const items = this.#partitions.get(name) ?? new Map<string, Item>();
      let [count, byteCount] = [0, 0];
      const add = (bytes: Uint8Array | null | undefined, sign: 1 | -1): void => {
        count += bytes ? sign : 0;
        byteCount += sign * (bytes?.length ?? 0);
      };
      for (const { bytes } of items.values()) add(bytes, 1);
      for (const { sortKey, bytes } of writes.filter(({ partition }) => partition === name)) {
        add(items.get(sortKey)?.bytes, -1);
        add(bytes, 1);
      }
      if (count > ITEMS_MAX || byteCount > PARTITION_BYTES_MAX) {
        throw refused(`the partition ${name} is full`);
      }
    }
  }

  #tell(observer: Observer, changes: readonly StoreChange[]): void {
    this.environment.after(1, () => this.#observers.has(observer) && observer.tell(changes));
  }

  /** Others may act meanwhile, or not. */
  async #travel({ signal }: StoreCallOptions = {}): Promise<void> {
    this.readCount += 1;
    await this.gate;
    const hops = Math.floor(this.#random() * 4);
    for (let hop = 0; hop <= hops; hop++) await Promise.resolve();
    if (this.#random() < 0.02) await sleep(this.environment, 1);
    if (signal?.aborted) throw new TabringError('aborted', 'aborted');
  }
}

/** One run of a transaction's function: what it has read, and what it is to write. */
class TransactionRun implements StoreTransaction {
  readonly #store: MemoryStore;
  readonly #travel: () => Promise<void>;
  readonly #reads = new Map<string, { readonly now: () => string; readonly before: string }>();
  readonly #writes = new Map<string, Write>();
  /** Keys and ranges that it reads or writes. */
  readonly #ids = new Set<string>();
  #byteCount = 0;
  #isOver = false;
  #aborted: { readonly error: unknown } | undefined;

  constructor(store: MemoryStore, travel: () => Promise<void>) {
    this.#store = store;
    this.#travel = travel;
  }

  async result<T>(
    work: (transaction: StoreTransaction) => Promise<T>,
  ): Promise<{ readonly value: T } | { readonly error: unknown }> {
    try {
      const value = await work(this);
      return this.#aborted ?? { value };
    } catch (error) {
      return { error };
    } finally {
      this.#isOver = true;
    }
  }

  abort(reason: unknown): never {
    this.#aborted ??= { error: reason };
    throw reason;
  }

  isStillSo(): boolean {
    return [...this.#reads.values()].every(({ now, before }) => now() === before);
  }

  writes(): readonly Write[] {
    return [...this.#writes.values()];
  }

  partition(name: string): StoreTransactionPartition {
    checkKey(name);
    return {
      get: async sortKey => {
        const id = idOf(name, checkKey(sortKey));
        const version = (): string => String(this.#store.item(name, sortKey)?.version ?? 0);
        await this.#begin();
        this.#note(id, version);
        const write = this.#writes.get(id);
        return valueOf(write ?? this.#store.item(name, sortKey));
      },
      range: async range => {
        const checked = checkRange(range);
        await this.#begin();
        const basis = (): string => this.#store.read(name, checked, new Map()).basis;
        this.#note(`${name} ${JSON.stringify(range)}`, basis);
        return this.#store.read(name, checked, this.#writtenTo(name)).page;
      },
      put: (sortKey, value) => this.#write(name, sortKey, encodeValue(value)),
      delete: sortKey => this.#write(name, sortKey, null),
      ...(this.#store.hasBatches && { insertAll: entries => this.#insertAll(name, entries) }),
    };
  }

  #insertAll(partition: string, entries: readonly (readonly [string, Value])[]): void {
    this.#count(`batch of ${partition}`);
    for (const [sortKey, value] of entries) {
      if (this.#store.item(partition, sortKey)) throw new TabringError('conflict', 'a row exists');
      const id = idOf(partition, sortKey);
      const now = (): string => String(this.#store.item(partition, sortKey)?.version ?? 0);
      this.#reads.set(id, { now, before: '0' });
      this.#writes.set(id, { partition, sortKey, bytes: encodeValue(value) });
    }
  }

  async #begin(): Promise<void> {
    this.#checkOpen();
    await this.#travel();
    this.#checkOpen();
  }

  #checkOpen(): void {
    if (this.#isOver) throw refused('the transaction is over');
  }

  #note(id: string, now: () => string): void {
    if (!this.#reads.has(id)) this.#reads.set(id, { now, before: now() });
    this.#count(id);
  }

  #write(partition: string, sortKey: string, bytes: Uint8Array | null): void {
    this.#checkOpen();
    const id = idOf(partition, checkKey(sortKey));
    this.#byteCount += (bytes?.length ?? 0) - (this.#writes.get(id)?.bytes?.length ?? 0);
    this.#writes.set(id, { partition, sortKey, bytes });
    this.#count(id);
    if (this.#byteCount <= TRANSACTION_BYTES_MAX || this.#store.hasLargeTransactions) return;
    throw refused('a transaction writes at most 1.5 MiB', {
      name: 'transaction-bytes',
      max: TRANSACTION_BYTES_MAX,
    });
  }

  #count(id: string): void {
    this.#ids.add(id);
    if (this.#ids.size > TRANSACTION_KEYS_MAX && !this.#store.hasLargeTransactions) {
      throw refused('a transaction can use at most 256 keys', {
        name: 'transaction-keys',
        max: TRANSACTION_KEYS_MAX,
      });
    }
  }

  #writtenTo(name: string): Map<string, Uint8Array | null> {
    const writes = this.writes().filter(({ partition }) => partition === name);
    return new Map(writes.map(({ sortKey, bytes }) => [sortKey, bytes]));
  }
}

const idOf = (partition: string, sortKey: string): string => JSON.stringify([partition, sortKey]);

function valueOf(item: { readonly bytes: Uint8Array | null } | undefined): Value | undefined {
  return item?.bytes ? decodeValue(item.bytes) : undefined;
}

function isWithin(key: string, { from, to, after, reverse = false }: StoreRange): boolean {
  if (from !== undefined && compareKeys(key, from) < 0) return false;
  if (to !== undefined && compareKeys(key, to) >= 0) return false;
  return after === undefined || compareKeys(key, after) * (reverse ? -1 : 1) > 0;
}

function checkRange(range: StoreRange): StoreRange {
  const { limit = 100 } = range;
  if (!Number.isInteger(limit) || limit < 1 || limit > LIMIT_MAX) {
    throw refused(`limit is an integer from 1 to 1,000, not ${limit}`);
  }
  for (const key of [range.from, range.to, range.after]) if (key !== undefined) checkKey(key);
  return range;
}
