import type { Value } from '../../../index.ts';
import { bucketsOf, digestsOf } from '../protocol/digests.ts';
import { BUCKET_COUNT_MAX, type Update, type UpdateItem } from '../protocol/frames.ts';

/** Up to this many rows, each has about one digest. Beyond it, a changed row brings a few unchanged ones with it. */
const FEW_COUNT = 2_048;
const BUCKET_ROW_COUNT = 8;

/** What a subscription has received. */
export class Entries<Entry extends Value> extends Map<string, Entry> {
  #buckets: readonly (readonly string[])[] = [];

  /** Describes the entries to a gateway, whose first update then replaces the buckets that differ. */
  digests(): Uint8Array<ArrayBuffer> {
    const count = Math.max(1, Math.min(this.size, FEW_COUNT), this.size / BUCKET_ROW_COUNT);
    this.#buckets = bucketsOf(this.keys(), Math.min(Math.ceil(count), BUCKET_COUNT_MAX));
    return digestsOf(this.#buckets, this);
  }

  /** Applies items of an update, and returns the keys that they concern. */
  apply(items: readonly Value[], update?: Value): string[] {
    const all = (update as Update | undefined)?.isWhole ? [[-1, null], ...items] : items;
    return (all as readonly UpdateItem[]).flatMap(([key, entry]) => {
      const keys = typeof key === 'string' ? [key] : (this.#buckets[key] ?? [...this.keys()]);
      for (const each of keys) {
        if (entry === null) this.delete(each);
        else this.set(each, entry as Entry);
      }
      return keys;
    });
  }
}
