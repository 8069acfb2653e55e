import { decode } from '../core/kernel/codec.ts';
import { partitionOf } from '../core/replication/content/partition-key.ts';
import { partitionKey, toSortKey } from '../core/replication/content/sort-key.ts';
import type { Tabring } from '../index.ts';
import { sharedTime } from '../kit/time/index.ts';
import { isInline, parseRecord } from '../services/files/keeping/record.ts';
import { SHARDS } from '../services/files/keeping/rows.ts';
import type { FileHead, StoredItem } from './format.ts';

const PARTITIONS = new Set(SHARDS.map(shard => partitionKey(`tabring/files/${shard}`)));

/** Finds the pinned files among the items of a snapshot; see `services/files/keeping/rows.ts`. */
export class PinnedFiles {
  readonly #heads = new Map<string, FileHead>();
  /** By file, when its last pin ends, in shared time. */
  readonly #untilMs = new Map<string, number>();

  /** Those whose bytes are not among the items. */
  async heads(ring: Tabring): Promise<FileHead[]> {
    if (this.#heads.size === 0) return [];
    const time = sharedTime(ring);
    await time.ready();
    return [...this.#heads.values()].filter(({ id }) => (this.#untilMs.get(id) ?? 0) > time.now());
  }

  note([key, bytes]: StoredItem): void {
    const partition = partitionOf(key);
    if (partition === null || !PARTITIONS.has(partition)) return;
    const [kind, id = ''] = toSortKey(key.slice(partition.length)).split('/', 2);
    const value = decode(bytes)?.value;
    if (kind === 'p' || kind === 't') {
      const untilMs = typeof value === 'number' ? value : Infinity;
      this.#untilMs.set(id, Math.max(untilMs, this.#untilMs.get(id) ?? 0));
    }
    const record = kind === 'r' ? parseRecord(value) : null;
    if (record && !isInline(record)) {
      this.#heads.set(id, { id, size: record.size, copies: record.copies });
    }
  }
}
