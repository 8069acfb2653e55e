import { countLeading } from '../../kernel/machine.ts';
import { Digest } from './digest.ts';
import type { HeldItem } from './large-values.ts';
import type { ElementRange } from './partition-key.ts';
import { compareTexts } from './sort-key.ts';

/** Up to this number, new keys are inserted one by one; with more, all keys are sorted again. */
const FEW_COUNT = 32;

/** The sorted keys of one partition, and the size of its content. */
export class PartitionIndex {
  /** Of the items that have a value. `ItemTable` updates it together with the slot's digest, to hash each item once. */
  readonly digest = new Digest();
  readonly #partition: string;
  #sorted: string[] = [];
  /** Keys added since the keys were last sorted; `#gone` are the deleted ones. */
  readonly #added = new Set<string>();
  readonly #gone = new Set<string>();
  #liveBytes = 0;

  constructor(partition: string) {
    this.#partition = partition;
  }

  get isEmpty(): boolean {
    return this.#sorted.length + this.#added.size === this.#gone.size;
  }

  /** The number of items that have a value, and the bytes of their elements and values. */
  get live(): { readonly count: number; readonly bytes: number } {
    return { count: this.digest.count, bytes: this.#liveBytes };
  }

  add(key: string): void {
    if (!this.#gone.delete(key)) this.#added.add(key);
  }

  delete(key: string): void {
    if (!this.#added.delete(key)) this.#gone.add(key);
  }

  /** Counts the bytes of an item that was added (1) or removed (-1). */
  countBytes({ key, value }: HeldItem, sign: 1 | -1): void {
    if (value === null) return;
    this.#liveBytes += sign * (key.length - this.#partition.length + value.length);
  }

  /** The keys of the range, in order. */
  *keys({ from, to }: ElementRange, isReverse: boolean): Iterable<string> {
    this.#tidy();
    const sorted = this.#sorted;
    const first = from === null ? 0 : this.#placeOf(this.#partition + from);
    const end = to === null ? sorted.length : this.#placeOf(this.#partition + to);
    for (let i = 0; i < end - first; i++) {
      const key = sorted[isReverse ? end - 1 - i : first + i];
      if (key !== undefined) yield key;
    }
  }

  /** The number of sorted keys before this one. */
  #placeOf(key: string): number {
    return countLeading(this.#sorted, other => compareTexts(other, key) < 0);
  }

  #tidy(): void {
    if (this.#gone.size > 0) {
      this.#sorted = this.#sorted.filter(key => !this.#gone.has(key));
      this.#gone.clear();
    }
    if (this.#added.size > FEW_COUNT) {
      this.#sorted = [...this.#sorted, ...this.#added].sort(compareTexts);
    } else for (const key of this.#added) this.#sorted.splice(this.#placeOf(key), 0, key);
    this.#added.clear();
  }
}
