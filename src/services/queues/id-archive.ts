import { sha256 } from '@noble/hashes/sha2.js';
import { toHex } from '../../kit/bytes.ts';
import { asService } from '../../kit/transactions.ts';
import type { CallOptions, Tabring, Transaction, Value } from '../../index.ts';
import { ARCHIVED_KEY, partitionOf } from './rows.ts';

/** Together they hold over two million ids, which is more than a lane can take in ten minutes. */
const PARTITION_COUNT = 4;
const SWEEP_ROWS_MAX = 100;

/** The times of ids, by their fingerprints. */
type Bucket = Record<string, number>;

/** An id with the time at which its message was stored. */
export type TimedId = readonly [id: string, atMs: number];

/**
 * The ids of a lane that are less than ten minutes old, but too many for a row each. They are hashed to 4,096 buckets
 * in partitions of their own. An id moves here in the commit that deletes its `id/` row, and the lane has the flag
 * `archived` for as long as a bucket exists.
 */
export class IdArchive {
  readonly partitions: readonly string[];
  readonly #ring: Tabring;
  readonly #lane: string;

  constructor(ring: Tabring, queue: string, lane: number) {
    const partitionAt = (i: number): string => partitionOf(queue, `ids-${lane}-${i}`);
    this.partitions = Array.from({ length: PARTITION_COUNT }, (_, i) => partitionAt(i));
    this.#ring = ring;
    this.#lane = partitionOf(queue, lane);
  }

  /**
   * The time of an id. Call it after a transaction has found no `id/` row. The read need not be part of that
   * transaction: the id cannot arrive here without a change of its row.
   */
  async timeOf(id: string): Promise<number | undefined> {
    const { partition, sortKey, fingerprint } = this.placeOf(id);
    return bucketOf(await this.#ring.partition(partition).get(sortKey))[fingerprint];
  }

  /** Adds ids, which takes one key for each and one more. Their buckets lose the ids up to `oldMs`. */
  async add(tx: Transaction, ids: readonly TimedId[], oldMs: number): Promise<void> {
    const lane = tx.partition(this.#lane);
    const buckets = new Map<string, Bucket>();
    const addOne = async ([id, atMs]: TimedId): Promise<void> => {
      const { partition, sortKey, fingerprint } = this.placeOf(id);
      const rows = tx.partition(partition);
      const stored = await rows.get(sortKey);
      const bucket = buckets.get(partition + sortKey) ?? bucketOf(stored, oldMs);
      buckets.set(partition + sortKey, bucket);
      bucket[fingerprint] = atMs;
      rows.put(sortKey, bucket);
    };
    const [flag] = await Promise.all([lane.get(ARCHIVED_KEY), ...ids.map(addOne)]);
    if (!flag) lane.put(ARCHIVED_KEY, true);
  }

  /** Removes the buckets and the flag. If it meets an id after `oldMs`, it stops, and resolves to that id's time. */
  async sweep(oldMs: number, options: CallOptions): Promise<number | null> {
    const { transaction } = asService(this.#ring);
    for (const partition of this.partitions) {
      for (let hasMore = true; hasMore;) {
        const page = await transaction(async tx => {
          const rows = tx.partition(partition);
          const { entries, next } = await rows.range({ limit: SWEEP_ROWS_MAX });
          const times = entries.flatMap(([, value]) => Object.values(bucketOf(value, oldMs)));
          if (times.length === 0) for (const [sortKey] of entries) rows.delete(sortKey);
          return { times, next };
        }, options);
        if (page.times.length > 0) return page.times.reduce((a, b) => Math.max(a, b));
        hasMore = page.next !== null;
      }
    }
    await transaction(async tx => {
      const pages = this.partitions.map(name => tx.partition(name).range({ limit: 1 }));
      const isEmpty = (await Promise.all(pages)).every(({ entries }) => entries.length === 0);
      if (isEmpty) tx.partition(this.#lane).delete(ARCHIVED_KEY);
    }, options);
    return null;
  }

  /** Stored data depends on it. Two ids share a bucket and a fingerprint with a probability of 2^-76. */
  placeOf(id: string): { partition: string; sortKey: string; fingerprint: string } {
    const digest = sha256(new TextEncoder().encode(id));
    const [first = 0, second = 0, third = 0] = digest;
    return {
      partition: this.partitions[first % PARTITION_COUNT] as string,
      sortKey: toHex(Uint8Array.of(second & 3, third)),
      fingerprint: toHex(digest.subarray(3, 11)),
    };
  }
}

/** The valid entries of a stored bucket that are later than `oldMs`. */
function bucketOf(value: Value | undefined, oldMs = -Infinity): Bucket {
  const entries = Object.entries(typeof value === 'object' ? (value ?? {}) : {});
  const recent = entries.filter(([, atMs]) => typeof atMs === 'number' && atMs > oldMs);
  return Object.fromEntries(recent) as Bucket;
}
