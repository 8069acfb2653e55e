import { decode } from '../core/kernel/codec.ts';
import { partitionOf } from '../core/replication/content/partition-key.ts';
import { partitionKey, toSortKey } from '../core/replication/content/sort-key.ts';
import type { Tabring } from '../index.ts';
import { sharedTime } from '../kit/time/index.ts';
import { parseRecord } from '../services/files/keeping/record.ts';
import { SHARDS } from '../services/files/keeping/rows.ts';
import type { FileHead, StoredItem } from './format.ts';

const PARTITIONS = new Set(SHARDS.map(shard => partitionKey(`tabring/files/${shard}`)));

/** Finds the pinned files among the items of a snapshot; see `services/files/keeping/rows.ts`. */
export class PinnedFiles {
  readonly #heads = new Map<string, FileHead>();
  /** By file, when its last pin ends, in shared time. */
  readonly #untilMs = new Map<string, number>();
  readonly #inlineIds = new Set<string>();

  /** Those whose bytes are not among the items. */
  async heads(ring: Tabring): Promise<FileHead[]> {
    const heads = [...this.#heads.values()].filter(({ id }) => !this.#inlineIds.has(id));
    if (heads.length === 0) return [];
    const time = sharedTime(ring);
    await time.ready();
    return heads.filter(({ id }) => (this.#untilMs.get(id) ?? 0) > time.now());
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
    if (kind === 'b') this.#inlineIds.add(id);
    const record = kind === 'r' ? parseRecord(value) : null;
    if (record && record.size > 0) {
      this.#heads.set(id, { id, size: record.size, copies: record.copies });
    }
  }
}
