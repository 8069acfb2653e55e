import { addTo, removeFrom } from '../../kernel/machine.ts';
import type { Item } from '../replica-message.ts';
import { itemBytes } from './item-bytes.ts';
import { partitionOf } from './partition-key.ts';
import type { RangeQuery, RangeRow } from './partition-reader.ts';
import { compareTexts, isIn, upTo } from './sort-key.ts';
import { compareVersions } from './version.ts';

/** Longer than the age up to which a standby copy counts as current. */
const KEPT_MS = 10_000;

/** The oldest items are dropped beyond this size. A transaction that needs one of them then runs twice. */
const BYTES_MAX = 4 * 2 ** 20;

/**
 * Committed items that this peer has lately written, or read from a majority. A standby copy gets them only about a
 * second later, so the reads of transactions add them to it. They are never part of the copy.
 */
export class RecentItems {
  /** Oldest first. */
  readonly #items = new Map<string, { readonly item: Item; readonly atMs: number }>();
  /** Their keys by partition: a transaction may read thousands of ranges. */
  readonly #keys = new Map<string | null, Set<string>>();
  #bytes = 0;

  add(item: Item, nowMs: number): void {
    const known = this.#items.get(item.key)?.item;
    if (known && compareVersions(known.version, item.version) >= 0) return;
    if (known) this.#delete(known);
    this.#items.set(item.key, { item, atMs: nowMs });
    addTo(this.#keys, partitionOf(item.key), item.key);
    this.#bytes += itemBytes(item);
    this.tidy(nowMs);
  }

  tidy(nowMs: number): void {
    for (const { item, atMs } of this.#items.values()) {
      if (this.#bytes <= BYTES_MAX && nowMs <= atMs + KEPT_MS) return;
      this.#delete(item);
    }
  }

  get(key: string): Item | undefined {
    return this.#items.get(key)?.item;
  }

  /** The items of the range that were added at this time or later. */
  in({ partition, range }: Pick<RangeQuery, 'partition' | 'range'>, sinceMs = -Infinity): Item[] {
    const items: Item[] = [];
    for (const key of this.#keys.get(partition) ?? []) {
      const known = this.#items.get(key);
      if (!known || known.atMs < sinceMs) continue;
      if (isIn(range, key.slice(partition.length))) items.push(known.item);
    }
    return items;
  }

  /** Applies the items to the rows that a copy has returned for the query. It has all commits from before `sinceMs`. */
  applyTo(query: RangeQuery, copied: readonly RangeRow[], sinceMs: number): RangeRow[] {
    const { partition, range, isReverse, countMax } = query;
    const last = copied[countMax - 1]?.key.slice(partition.length) ?? null;
    const rows = new Map(copied.map(row => [row.key, row]));
    const recent = this.in({ partition, range: upTo(range, last, isReverse) }, sinceMs);
    for (const { key, version, value } of recent) {
      if (compareVersions(version, rows.get(key)?.version ?? null) <= 0) continue;
      if (value) rows.set(key, { key, version, value });
      else rows.delete(key);
    }
    return [...rows.values()].sort((a, b) => compareTexts(a.key, b.key) * (isReverse ? -1 : 1));
  }

  #delete(item: Item): void {
    this.#items.delete(item.key);
    removeFrom(this.#keys, partitionOf(item.key), item.key);
    this.#bytes -= itemBytes(item);
  }
}
