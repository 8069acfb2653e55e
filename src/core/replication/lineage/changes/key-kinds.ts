import { decode } from '../../../kernel/codec.ts';
import { PARTITION_PREFIX, partitionOf } from '../../content/partition-key.ts';
import { knownNameOf, toElement, toldKey, toSortKey } from '../../content/sort-key.ts';
import { RESERVED_KEY_PREFIX } from '../lineage-tag.ts';
import { isOriginsKey, isReunionKey } from '../origins-key.ts';
import { INBOX_PREFIX, ROW_TRAILS_PREFIX } from './names.ts';

/*
 * A merge treats the keys of collections and objects in their own ways. The core keeps long names of partitions only as
 * digests, so it recognizes them by the entries that these services have always stored.
 */

const BOUNDS = '~';
const FIRST_KEY = '0';
const KEY_END = '5';
const RUN = /^collection\/(.+)\/(?:(rows)(?:\/\w+)?|index\/\w+)\/[\da-f]{20}$/s;
const FILE_STATE = /^.tabring\/partition\/tabring\/files\/[\da-f]\/[rbv]\//s;
const OBJECT_HEAD = toElement('object/head/');
const OBJECT_STATE = toElement('object/state/');

/** By partition, the collection whose rows it has; empty for the other partitions of a collection's maps. */
export type Labels = Map<string, string>;

export type KeyKind =
  /** `local`: it describes one lineage, as an index, a directory or a base does, and never travels. */
  | { readonly type: 'local' | 'plain' | 'inbox' | 'trail' }
  | { readonly type: 'row'; readonly collection: string; readonly row: string };

type Stored = { readonly key: string; readonly value: unknown };

/** The label for the partition of this name. Null if the name is not that of a run. */
export function labelOfRun(name: unknown): string | null {
  const [run, collection = '', isRows] = (typeof name === 'string' && RUN.exec(name)) || [];
  return run === undefined ? null : isRows ? collection : '';
}

export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return Object(value instanceof Uint8Array ? decode(value)?.value : undefined) as never;
}

/** Whether the value is an entry of a collection's directory. */
export function namesRun(value: Uint8Array): boolean {
  return labelOfRun(fieldsOf(value)['run']) !== null;
}

/** Adds the labels that these items show: the bounds of a run, a directory's first entry, a schema, or a claim. */
export function addLabels(labels: Labels, items: Iterable<Stored>): Labels {
  for (const { key, value } of items) {
    const partition = partitionOf(key);
    if (partition === null || labels.has(partition)) continue;
    const label = labelOf(key.slice(partition.length), value);
    if (label !== null) labels.set(partition, label);
  }
  return labels;
}

function labelOf(element: string, value: unknown): string | null {
  if (element === BOUNDS) return labelOfRun(fieldsOf(value)['partition']);
  if (element === 'schema') {
    const { number, indexes, rows = 'rows' } = fieldsOf(value);
    const isSchema = typeof number === 'number' && Array.isArray(indexes);
    return isSchema && /^rows(\/\w+)?$/.test(rows as string) ? '' : null;
  }
  const isClaim = element.startsWith('collection');
  const run = element === FIRST_KEY ? fieldsOf(value)['run'] : isClaim && toSortKey(element);
  return labelOfRun(run) === null ? null : '';
}

export function kindOf(key: string, labels: Labels): KeyKind {
  if (isOriginsKey(key) || isReunionKey(key)) return { type: 'local' };
  const partition = partitionOf(key);
  if (partition === null) return { type: 'plain' };
  if (partition.startsWith(`${PARTITION_PREFIX}+${INBOX_PREFIX}`)) return { type: 'inbox' };
  if (partition.startsWith(`${PARTITION_PREFIX}+${ROW_TRAILS_PREFIX}`)) return { type: 'trail' };
  const collection = labels.get(partition);
  if (collection === undefined) return { type: 'plain' };
  const row = toSortKey(key.slice(partition.length));
  return collection && row < KEY_END ? { type: 'row', collection, row } : { type: 'local' };
}

/** For the key of a shared object's state, the key of its head; null for all other keys. */
export function headOfState(key: string): string | null {
  const partition = partitionOf(key);
  if (partition === null || !key.startsWith(OBJECT_STATE, partition.length)) return null;
  return partition + OBJECT_HEAD + key.slice(partition.length + OBJECT_STATE.length);
}

/** Whether the key has the record of a file, its inline bytes, or its key in the vault. */
export function isFileState(key: string): boolean {
  return FILE_STATE.test(toldKey(key));
}

/** Whether the item is an outbox's receipt. Its reader combines all entries of the partition. */
export function isOutboxReceipt(key: string, value: unknown): boolean {
  const { counters, evicted, failures } = fieldsOf(partitionOf(key) && value);
  return Array.isArray(counters) && Array.isArray(failures) && 'position' in Object(evicted);
}

/** Whether the key is a service's bookkeeping, as far as this page knows the name of its partition. */
export function isServiceKey(key: string): boolean {
  const partition = partitionOf(key);
  if (partition === null) return key.startsWith(RESERVED_KEY_PREFIX) || key.startsWith('tabring/');
  return /^(tabring|collection)\//.test(knownNameOf(partition) ?? '');
}
