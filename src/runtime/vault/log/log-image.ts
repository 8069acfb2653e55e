import { textOfDigest } from '../../../core/replication/content/digest.ts';
import { partitionOf } from '../../../core/replication/content/partition-key.ts';
import type { UnreadItem } from '../../../core/replication/content/unread-item.ts';
import type { Item } from '../../../core/replication/replica-message.ts';
import type { PeerPlace, PLACE_KEY } from '../../../core/peer/place.ts';
import { STORE_TABLES } from '../../store/changes.ts';
import type { LazyImage, StoreRecord } from '../../store/peer-store.ts';
import { itemsIn, type Block } from './block.ts';
import { BLOCK_TERMS, valueOf, type LogContent } from './log-content.ts';
import type { Log } from './read-log.ts';

/** What the peer's store has, as of now. Later writes do not change it. */
export function imageOf({ content }: Log): Pick<LazyImage, 'records' | 'unread'> {
  const records = recordsIn(content, STORE_TABLES);
  const unread = groupsOf(content);
  if (unread.length > 0 && hasFittingSlots(content)) return { records, unread };
  for (const value of unread.flatMap(group => group.decode())) {
    records.push({ table: 'items', key: value.key, value });
  }
  return { records };
}

/** The records of the peer's store that are no items. */
export function bookkeepingOf({ content }: Log): StoreRecord[] {
  const tables = STORE_TABLES.filter(table => table !== 'items');
  return recordsIn(content, tables);
}

/** All items, with the deletions that are not forgotten yet. It unpacks one slot at a time. */
export function* itemsOf({ content }: Log): Iterable<Item> {
  const entries = content.entriesOf('items');
  const groups = groupsOf(content);
  for (const entry of entries) yield valueOf(entry) as Item;
  for (const group of groups) yield* group.decode();
}

/** The items of this key's slot, with the deletions that are not forgotten yet. It unpacks no other slot. */
export function itemsNear({ content }: Log, key: string): Item[] {
  const slot = content.slotOf(key);
  const tail = content.tailOf(slot);
  const newer = new Set(tail.map(entry => entry.key));
  const packed = content.blocks.in(slot).flatMap(({ block }) => (block ? itemsIn(block) : []));
  const logged = tail.filter(({ isDeletion }) => !isDeletion).map(entry => valueOf(entry) as Item);
  return [...packed.filter(item => !newer.has(item.key)), ...logged];
}

function recordsIn(content: LogContent, tables: readonly StoreRecord['table'][]): StoreRecord[] {
  return tables.flatMap(table =>
    content.entriesOf(table).map(entry => ({ table, key: entry.key, value: valueOf(entry) })),
  );
}

/** Whether all keys of a block are in one slot of the peer's ring. */
function hasFittingSlots(content: LogContent): boolean {
  const place = content.get('meta', 'place' satisfies typeof PLACE_KEY) as PeerPlace | undefined;
  const { degree, slotCount = NaN } = place?.terms ?? {};
  return degree === BLOCK_TERMS.degree && BLOCK_TERMS.slotCount % slotCount === 0;
}

/** For each slot, the items of its blocks that its tail has not replaced. */
function groupsOf(content: LogContent): (Omit<UnreadItem, 'decode'> & { decode(): Item[] })[] {
  return Array.from(content.blocks.slots(), slot => {
    const blocks = content.blocks.in(slot).flatMap(({ block }) => block ?? []);
    const newer = new Set(content.tailOf(slot).map(({ key }) => key));
    const sumOf = (field: 'bytes' | 'count' | 'valueCount'): number =>
      blocks.reduce((sum, block) => sum + block[field], 0);
    const decode = (): Item[] => blocks.flatMap(itemsIn).filter(({ key }) => !newer.has(key));
    return {
      key: blocks[0]?.key ?? '',
      length: sumOf('bytes'),
      decode,
      group: {
        count: sumOf('count'),
        valueCount: sumOf('valueCount'),
        isOvercounted: newer.size > 0,
        digests: digestsOf(blocks, newer),
        keys: () => decode().map(({ key }) => key),
      },
    };
  });
}

/** The digests of the partitions that have none of the newer keys. */
function digestsOf(blocks: readonly Block[], newer: ReadonlySet<string>): Map<string, string> {
  const sums = new Map<string, { count: number; high: number; low: number }>();
  for (const [partition, count, high, low] of blocks.flatMap(({ digests }) => digests)) {
    const sum = sums.get(partition) ?? { count: 0, high: 0, low: 0 };
    sums.set(partition, { count: sum.count + count, high: sum.high ^ high, low: sum.low ^ low });
  }
  for (const key of newer) sums.delete(partitionOf(key) ?? '');
  return new Map(Array.from(sums, ([partition, sum]) => [partition, textOfDigest(sum)]));
}
