import { decode } from '../core/kernel/codec.ts';
import type { Value } from '../core/kernel/value.ts';
import { PARTITION_PREFIX, partitionOf } from '../core/replication/content/partition-key.ts';
import { isElement, partitionKey, toSortKey } from '../core/replication/content/sort-key.ts';
import { RESERVED_KEY_PREFIX } from '../core/replication/lineage/lineage-tag.ts';
import { isRecord } from '../kit/checks.ts';
import { KEY_END } from '../services/collections/model/sort-key.ts';
import { visible } from '../services/collections/model/schema/row-validator.ts';
import { reopen } from './block-reader.ts';
import { damaged } from './errors.ts';
import type { StoredItem } from './format.ts';
import type { SnapshotEntry, SnapshotOptions, SnapshotSource } from './types.ts';
import { scan } from './verify.ts';

/** The name of a run of a collection: that of its directory, which ends in the name of a map, and a random part. */
const RUN_NAME = /^(collection\/(.+?)\/(rows|rows\/[0-9a-f]{12}|index\/[0-9a-f]{12}))\/[^/]+$/s;

/** By the key of a partition: the collection whose rows it has, or null if it is a collection's other data. */
type Partitions = Map<string, string | null>;

/**
 * Lists the keys, rows, partitions and sets of a snapshot, in no particular order. Needs no browser. It verifies the
 * whole file before it yields the first entry. The schemas and indexes of collections are left out.
 *
 * @throws SnapshotError `not-a-snapshot`, `later-format`, `truncated`, `damaged`; errors of the source.
 */
export async function* readSnapshot(
  source: SnapshotSource,
  options: SnapshotOptions = {},
): AsyncGenerator<SnapshotEntry, void> {
  const partitions: Partitions = new Map();
  const whole = await scan(source, options, item => noteRun(item, partitions));
  const reader = await reopen(source, whole, options.signal);
  try {
    for (let block = await reader.next(); block?.kind === 'items'; block = await reader.next()) {
      for (const item of block.body) {
        const entry = entryOf(item, partitions);
        if (entry) yield entry;
      }
      const { itemCount, bytes } = reader.summary;
      options.onProgress?.({ phase: 'items', share: itemCount / whole.itemCount, bytes });
    }
  } finally {
    reader.close();
  }
}

/** The names of the collections in a snapshot, sorted. Reads the source only once. */
export async function collectionsIn(source: SnapshotSource): Promise<string[]> {
  const partitions: Partitions = new Map();
  await scan(source, {}, item => noteRun(item, partitions));
  return [...new Set(partitions.values())].filter(name => name !== null).sort();
}

/** Keys have only the hashes of long partition names. The entries of a directory have the names of its runs. */
function noteRun([key, bytes]: StoredItem, partitions: Partitions): void {
  const partition = partitionOf(key);
  if (partition === null || typeof partitions.get(partition) === 'string') return;
  const value = decode(bytes)?.value;
  const run = isRecord(value) ? value['run'] : undefined;
  const [name, directory = '', collection = '', map = ''] =
    (typeof run === 'string' && RUN_NAME.exec(run)) || [];
  if (name === undefined || partitionKey(directory) !== partition) return;
  partitions.set(partitionKey(name), map.startsWith('rows') ? collection : null);
  partitions.set(partition, null).set(partitionKey(`collection/${collection}`), null);
}

function entryOf([key, bytes]: StoredItem, partitions: Partitions): SnapshotEntry | null {
  const partition = partitionOf(key);
  if (partition === null) {
    return key.startsWith(RESERVED_KEY_PREFIX) ? null : { type: 'key', key, value: valueOf(bytes) };
  }
  const name = partition.slice(PARTITION_PREFIX.length, -1).replace(/^[+=]/, '');
  if (isElement(key)) return { type: 'set', set: name, value: valueOf(bytes) };
  const collection = partitions.get(partition);
  const sortKey = toSortKey(key.slice(partition.length));
  if (collection === undefined) {
    return { type: 'partition', partition: name, sortKey, value: valueOf(bytes) };
  }
  // Above its rows, a run has its bounds and journals.
  const row = collection !== null && sortKey < KEY_END ? valueOf(bytes) : null;
  if (collection === null || !isRecord(row)) return null;
  return { type: 'row', collection, row: visible(row) };
}

/** A copy, so that a byte array in the value does not keep its whole block in memory. */
function valueOf(bytes: Uint8Array): Value {
  const decoded = decode(bytes.slice());
  if (!decoded) throw damaged('a value cannot be decoded');
  return decoded.value;
}
