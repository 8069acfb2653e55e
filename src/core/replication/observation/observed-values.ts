import { itemBytes } from '../content/item-bytes.ts';
import type { Version } from '../content/version.ts';
import type { Item } from '../replica-message.ts';

/** The oldest values are dropped beyond this size. A transaction that needs one of them reads it from its owner. */
export const OBSERVED_BYTES_MAX = 4 * 2 ** 20;

/** The values that observed ranges have last reported, for the first attempts of transactions. */
export class ObservedValues {
  /** Oldest first. */
  readonly #items = new Map<string, Item>();
  #bytes = 0;

  /** Null unless it has this version of the key. */
  get(key: string, { counter }: Version): Uint8Array | null {
    const item = this.#items.get(key);
    return item?.version.counter === counter ? item.value : null;
  }

  add(items: readonly Item[]): void {
    for (const item of items) {
      this.#delete(item.key);
      if (!item.value) continue;
      this.#items.set(item.key, item);
      this.#bytes += itemBytes(item);
    }

    for (const key of this.#items.keys()) {
      if (this.#bytes <= OBSERVED_BYTES_MAX) break;
      this.#delete(key);
    }
  }

  forget(keys: Iterable<string>): void {
    if (this.#items.size === 0) return;
    for (const key of keys) this.#delete(key);
  }

  #delete(key: string): void {
    const item = this.#items.get(key);
    if (!item) return;
    this.#items.delete(key);
    this.#bytes -= itemBytes(item);
  }
}
