import * as v from 'valibot';
import { utf8Length } from '../../kernel/schema.ts';
import { hash } from './hash.ts';
import type { Placement } from '../views/placement.ts';
import { item as itemSchema, type Item } from '../replica-message.ts';
import { digestOfItems, PartitionIndex, textOfItem } from './partition-index.ts';
import { partitionOf, type ElementRange } from './partition-key.ts';
import { WHOLE } from './sort-key.ts';
import { contentOf } from './set-key.ts';
import { compareVersions, type Version } from './version.ts';

/** The approximate size of an item without its key and value. */
const ITEM_OVERHEAD_BYTES = 64;

type Entry = { readonly item: Item; readonly sinceMs: number };

/** The items of one slot. `high` and `low` are the XOR of their hashes. */
type Bucket = { readonly entries: Map<string, Entry>; high: number; low: number };

/**
 * The items that a peer holds, each stored once however many cells of its slot the peer owns. Never replaces an item by
 * an older one, and keeps a digest of each slot.
 */
export class ItemTable {
  readonly #placement: Placement;
  readonly #buckets = new Map<number, Bucket>();
  readonly #partitions = new Map<string, PartitionIndex>();
  readonly #requestCounts = new Map<number, number>();
  #size = 0;
  #bytes = 0;
  #sequence = 0;

  constructor(placement: Placement) {
    this.#placement = placement;
  }

  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The number of changes so far. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Reads and votes that this peer has served, by slot; for metrics. */
  get requestCounts(): ReadonlyMap<number, number> {
    return this.#requestCounts;
  }

  countRequest(slot: number): void {
    this.#requestCounts.set(slot, (this.#requestCounts.get(slot) ?? 0) + 1);
  }

  get(key: string): Item | null {
    return this.#bucketOf(key)?.entries.get(key)?.item ?? null;
  }

  version(key: string): Version | null {
    return this.get(key)?.version ?? null;
  }

  /** Stores the item unless the one here is as new or newer; returns whether anything changed. */
  put(item: Item, nowMs = 0): boolean {
    const slot = this.#placement.slotOf(item.key);
    const bucket = this.#buckets.get(slot) ?? { entries: new Map(), high: 0, low: 0 };
    const known = bucket.entries.get(item.key);
    if (known && compareVersions(known.item.version, item.version) >= 0) return false;
    if (known) this.#take(bucket, known.item);
    this.#index(item, known?.item ?? null);
    bucket.entries.set(item.key, { item, sinceMs: nowMs });
    this.#mix(bucket, item);
    this.#buckets.set(slot, bucket);
    this.#size += 1;
    this.#bytes += itemBytes(item);
    this.#sequence += 1;
    return true;
  }

  remove(key: string): boolean {
    const slot = this.#placement.slotOf(key);
    const bucket = this.#buckets.get(slot);
    const known = bucket?.entries.get(key);
    if (!bucket || !known) return false;
    this.#take(bucket, known.item);
    this.#unindex(known.item);
    bucket.entries.delete(key);
    if (bucket.entries.size === 0) this.#buckets.delete(slot);
    this.#sequence += 1;
    return true;
  }

  /** Slots that have items here. */
  slots(): Iterable<number> {
    return this.#buckets.keys();
  }

  countIn(slot: number): number {
    return this.#buckets.get(slot)?.entries.size ?? 0;
  }

  /** The items of one slot. */
  *in(slot: number): Iterable<Item> {
    for (const { item } of this.#buckets.get(slot)?.entries.values() ?? []) yield item;
  }

  /** The items of a partition's range in order, including deletions that are not forgotten yet. */
  *range(partition: string, range = WHOLE, isReverse = false): Iterable<Item> {
    const entries = this.#bucketOf(partition)?.entries;
    for (const key of this.#partitions.get(partition)?.keys(range, isReverse) ?? []) {
      const known = entries?.get(key);
      if (known) yield known.item;
    }
  }

  /** The number and size of the partition's items that have a value. */
  sizeOf(partition: string): PartitionIndex['live'] {
    return this.#partitions.get(partition)?.live ?? { count: 0, bytes: 0 };
  }

  /** The digest of the set's content here: equal for equal elements. */
  content(set: string): string {
    return contentOf(this.#liveIn(set, WHOLE).map(({ key }) => key));
  }

  /** The digest of the range's content here: equal for equal versions of equal keys. */
  rangeContent(partition: string, range: ElementRange): string {
    return digestOfItems(this.#liveIn(partition, range));
  }

  #liveIn(partition: string, range: ElementRange): Item[] {
    return [...this.range(partition, range)].filter(({ value }) => value !== null);
  }

  #index(item: Item, before: Item | null): void {
    const partition = partitionOf(item.key);
    if (partition === null) return;
    const index = this.#partitions.get(partition) ?? new PartitionIndex(partition);
    this.#partitions.set(partition, index);
    if (before) index.count(before, -1);
    else index.add(item.key);
    index.count(item, 1);
  }

  #unindex(item: Item): void {
    const partition = partitionOf(item.key) ?? '';
    const index = this.#partitions.get(partition);
    if (!index) return;
    index.count(item, -1);
    index.delete(item.key);
    if (index.isEmpty) this.#partitions.delete(partition);
  }

  /** All items, with their slots. */
  *all(): Iterable<{ readonly item: Item; readonly slot: number }> {
    for (const [slot, { entries }] of this.#buckets) {
      for (const { item } of entries.values()) yield { item, slot };
    }
  }

  /** The highest counter of the slot's deletions that have been here since before `sinceMs`; or 0. */
  deletedBefore(slot: number, sinceMs: number): number {
    const deletions = this.deletionsBefore(slot, sinceMs);
    return deletions.reduce((highest, { version }) => Math.max(highest, version.counter), 0);
  }

  /** The slot's deletions that have been here since before `sinceMs`. */
  deletionsBefore(slot: number, sinceMs: number): Item[] {
    const deletions: Item[] = [];
    for (const { item, sinceMs: hereMs } of this.#buckets.get(slot)?.entries.values() ?? []) {
      if (item.value === null && hereMs < sinceMs) deletions.push(item);
    }
    return deletions;
  }

  /** Equal for slots that hold the same versions of the same keys; empty when there are none. */
  digest(slot: number): string {
    const bucket = this.#buckets.get(slot);
    if (!bucket) return '';
    const { entries, high, low } = bucket;
    return `${entries.size}.${(high >>> 0).toString(36)}.${(low >>> 0).toString(36)}`;
  }

  #bucketOf(key: string): Bucket | undefined {
    return this.#buckets.get(this.#placement.slotOf(key));
  }

  #take(bucket: Bucket, item: Item): void {
    this.#mix(bucket, item); // A second XOR removes the hash.
    this.#size -= 1;
    this.#bytes -= itemBytes(item);
  }

  #mix(bucket: Bucket, { key, version }: Item): void {
    const text = textOfItem(key, version);
    bucket.high ^= hash(text, 0x811c9dc5);
    bucket.low ^= hash(text, 0x01000193);
  }
}

/** The approximate size of an item in messages and on disk. */
export function itemBytes(item: Item): number {
  return ITEM_OVERHEAD_BYTES + utf8Length(item.key) + (item.value?.length ?? 0);
}

/** Parses a record from the store; null if it is not valid. */
export function parseItem(value: unknown): Item | null {
  const parsed = v.safeParse(itemSchema, value);
  return parsed.success ? parsed.output : null;
}
