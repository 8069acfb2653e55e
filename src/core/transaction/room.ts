import type { ItemTable } from '../replication/content/item-table.ts';
import { isItemOf, partitionOf } from '../replication/content/partition-key.ts';
import {
  isElement,
  PARTITION_BYTES_MAX,
  PARTITION_ITEMS_MAX,
} from '../replication/content/sort-key.ts';
import { PLAN_ITEMS_MAX } from '../replication/locks/plan.ts';
import { unitsOf } from '../replication/locks/units.ts';
import { BATCH_ROWS_MAX, writesOf } from '../replication/locks/written.ts';
import type { ReplicaParts } from '../replication/replica-parts.ts';
import type { TransactionPrepare } from './transaction-message.ts';

/** Upper bound of what one transaction can add. */
const WRITTEN_BYTES_MAX = 2 * 2 ** 20;

/**
 * Whether the item's partition stays within its limits after the transaction. Concurrent writers are not counted:
 * together they may exceed the limits by what they write.
 */
export function hasRoom(
  items: ItemTable,
  { plan, values }: Pick<TransactionPrepare, 'plan' | 'values'>,
  number: number,
): boolean {
  const { key = '', writer } = plan.items[number] ?? {};
  const partition = partitionOf(key);
  // Items of a network that merges into this one must always find room, or the merge would never end.
  if (partition === null || isElement(key) || writer !== undefined) return true;
  const size = items.sizeOf(partition);
  const isFar =
    size.count + PLAN_ITEMS_MAX + BATCH_ROWS_MAX <= PARTITION_ITEMS_MAX &&
    size.bytes + WRITTEN_BYTES_MAX <= PARTITION_BYTES_MAX;
  if (isFar) return true;
  let { count, bytes } = size;
  const writes = values.flatMap(written => {
    const { key: first = '' } = plan.items[written.item] ?? {};
    // Among separate writes, earlier ones take their room first.
    const counts = isItemOf(partition, first) && !(plan.isSeparate && written.item > number);
    return counts ? writesOf(first, written) : [];
  });
  for (const { key: other, value } of writes) {
    const keyBytes = other.length - partition.length;
    const before = items.get(other)?.value ?? null;
    count += Number(value !== null) - Number(before !== null);
    bytes += (value ? keyBytes + value.length : 0) - (before ? keyBytes + before.length : 0);
  }
  const isMore = count > size.count || bytes > size.bytes;
  return !isMore || (count <= PARTITION_ITEMS_MAX && bytes <= PARTITION_BYTES_MAX);
}

/**
 * Whether the peer may take the item's new value. At its limits it takes only what does not make it grow, and
 * transactions that delete something. Copies from other owners are not limited: they restore the redundancy.
 */
export function isWithinLimits(
  { items, config }: Pick<ReplicaParts, 'items' | 'config'>,
  { plan, values }: Pick<TransactionPrepare, 'plan' | 'values'>,
  number: number,
): boolean {
  const isLarge = items.memoryBytes >= config.memoryBytesMax;
  if (!isLarge && items.valueCount < config.valueCountMax) return true;
  const { key = '', writer } = plan.items[number] ?? {};
  const { value, batch } = values.find(({ item }) => item === number) ?? {};
  if (batch) return false;
  const unit = unitsOf(plan).find(numbers => numbers.includes(number)) ?? [];
  const isDeletion = values.some(one => one.value === null && unit.includes(one.item));
  if (!value || isDeletion || writer !== undefined) return true;
  const before = items.get(key)?.value;
  return Boolean(before) && (!isLarge || value.length <= (before?.length ?? 0));
}
