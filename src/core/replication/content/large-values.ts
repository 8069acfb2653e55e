import type { Item } from '../replica-message.ts';
import { isLarge } from './item-head.ts';
import type { Version } from './version.ts';

/** Stands for the value of this version, which is on disk. */
export type OnDisk = { readonly key: string; readonly version: Version; readonly length: number };

/** An item as a replica holds it. */
export type HeldItem = Omit<Item, 'value'> & { readonly value: Uint8Array | OnDisk | null };

/** The store of a peer that leaves large values on disk. */
export type ValueDisk = {
  readonly largeBytes: number;
  /** The size of the large values that are kept in memory, too: those that were used last. */
  readonly cacheBytes: number;
  /** `LargeValues.onRead` gets the value in a later step. If it cannot be read, this run of the peer ends. */
  read(value: OnDisk): void;
};

type Valued = Pick<HeldItem, 'value'>;
type Filled<T> = Omit<T, 'value'> & Pick<Item, 'value'>;

export function isOnDisk(value: HeldItem['value'] | undefined): value is OnDisk {
  return Boolean(value) && !(value instanceof Uint8Array);
}

export function isInMemory(item: HeldItem): item is Item {
  return !isOnDisk(item.value);
}

/**
 * Leaves large values on disk, and reads them when they are sent. Votes, digests and versions never need them. A
 * replica makes its answer at once, and only the bytes are added later, so for the protocols a read from the disk is a
 * delay of the message.
 */
export class LargeValues {
  readonly #disk: ValueDisk | null;
  /** By key, least recently used first. */
  readonly #cache = new Map<string, { readonly of: OnDisk; readonly bytes: Uint8Array }>();
  readonly #waiting = new Map<OnDisk, ((bytes: Uint8Array) => void)[]>();
  #cachedBytes = 0;

  /** Without a disk all values stay in memory. */
  constructor(disk: ValueDisk | null = null) {
    this.#disk = disk;
  }

  /** Passes the item to `put` as it is to be held. If that takes it, it must be written to the store in this step. */
  store(item: Item, put: (held: HeldItem) => boolean): boolean {
    const { key, version, value } = item;
    if (!this.#disk || !isLarge(key, value, this.#disk.largeBytes)) return put(item);
    const of: OnDisk = { key, version, length: value.length };
    const isTaken = put({ key, version, value: of });
    if (isTaken) this.#remember(of, value);
    return isTaken;
  }

  /** Whether `load` would have to wait for the value. */
  isAway(value: HeldItem['value'] | undefined): boolean {
    return isOnDisk(value) && this.#cache.get(value.key)?.of !== value;
  }

  /**
   * Calls back with the bytes of all values; at once unless some must be read. The values must have been taken from
   * the item table in this step: the store has only the latest version.
   */
  load<T extends Valued>(list: readonly T[], onFilled: (list: Filled<T>[]) => void): void {
    const filled = [...list] as Filled<T>[];
    let openCount = 1;
    const onOne = (): void => {
      if (--openCount === 0) onFilled(filled);
    };
    list.forEach((one, i) => {
      if (!isOnDisk(one.value)) return;
      openCount += 1;
      this.#get(one.value, value => {
        filled[i] = { ...one, value };
        onOne();
      });
    });
    onOne();
  }

  /** The same for one value. */
  loadOne<T extends Valued>(one: T, onFilled: (one: Filled<T>) => void): void {
    if (isOnDisk(one.value)) this.#get(one.value, value => onFilled({ ...one, value }));
    else onFilled(one as Filled<T>);
  }

  onRead(of: OnDisk, bytes: Uint8Array): void {
    const waiting = this.#waiting.get(of) ?? [];
    this.#waiting.delete(of);
    this.#remember(of, bytes);
    for (const onBytes of waiting) onBytes(bytes);
  }

  #get(of: OnDisk, onBytes: (bytes: Uint8Array) => void): void {
    const cached = this.#cache.get(of.key);
    if (cached?.of === of) {
      this.#remember(of, cached.bytes);
      return onBytes(cached.bytes);
    }
    const waiting = this.#waiting.get(of);
    if (waiting) return void waiting.push(onBytes);
    this.#waiting.set(of, [onBytes]);
    this.#disk?.read(of);
  }

  #remember(of: OnDisk, bytes: Uint8Array): void {
    this.#forget(of.key);
    this.#cache.set(of.key, { of, bytes });
    this.#cachedBytes += bytes.length;
    for (const key of this.#cache.keys()) {
      if (this.#cachedBytes <= (this.#disk?.cacheBytes ?? 0)) break;
      this.#forget(key);
    }
  }

  #forget(key: string): void {
    this.#cachedBytes -= this.#cache.get(key)?.bytes.length ?? 0;
    this.#cache.delete(key);
  }
}
