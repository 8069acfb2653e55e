import { ENCODED_BYTES_MAX } from '../kernel/codec.ts';
import type { ItemTable } from '../replication/content/item-table.ts';
import { partitionOf } from '../replication/content/partition-key.ts';
import {
  isElement,
  PARTITION_BYTES_MAX,
  PARTITION_ITEMS_MAX,
} from '../replication/content/sort-key.ts';
import { isLarge, PLAN_ITEMS_MAX, type Plan } from '../replication/locks/plan.ts';
import { unitsOf } from '../replication/locks/units.ts';
import { BATCH_ROWS_MAX, writesOf } from '../replication/locks/written.ts';
import type { ReplicaParts } from '../replication/replica-parts.ts';
import { valuesOf } from './prepared-values.ts';
import type { TransactionPrepare } from './transaction-message.ts';

type Prepared = Pick<TransactionPrepare, 'plan' | 'values'>;

/** For the writes of a transaction to one partition, whether they fit while the items have this `sequence`. */
const verdicts = new WeakMap<
  object,
  { readonly items: ItemTable; readonly sequence: number; readonly fits: boolean }
>();

/**
 * Whether the item's partition stays within its limits after the transaction. Concurrent writers are not counted:
 * together they may exceed the limits by what they write.
 */
export function hasRoom(items: ItemTable, prepared: Prepared, number: number): boolean {
  const { plan } = prepared;
  const { key = '', writer } = plan.items[number] ?? {};
  const partition = partitionOf(key);
  // Items of a network that merges into this one must always find room, or the merge would never end.
  if (partition === null || isElement(key) || writer !== undefined) return true;
  const size = items.sizeOf(partition);
  const isFar =
    !isLarge(plan) &&
    size.count + PLAN_ITEMS_MAX + BATCH_ROWS_MAX <= PARTITION_ITEMS_MAX &&
    size.bytes + ENCODED_BYTES_MAX <= PARTITION_BYTES_MAX;
  if (isFar) return true;
  const own = valuesOf(prepared).byPartition.get(partition) ?? [];
  // Among separate writes, earlier ones take their room first.
  if (plan.isSeparate) {
    const earlier = own.filter(({ item }) => item <= number);
    return fits(items, partition, plan, earlier);
  }
  const known = verdicts.get(own);
  if (known?.items === items && known.sequence === items.sequence) return known.fits;
  const verdict = { items, sequence: items.sequence, fits: fits(items, partition, plan, own) };
  verdicts.set(own, verdict);
  return verdict.fits;
}

function fits(
  items: ItemTable,
  partition: string,
  plan: Plan,
  values: Readonly<Prepared['values']>,
): boolean {
  const size = items.sizeOf(partition);
  let { count, bytes } = size;
  const writes = values.flatMap(written => writesOf(plan.items[written.item]?.key ?? '', written));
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
  prepared: Prepared,
  number: number,
): boolean {
  const isAtLimit =
    items.memoryBytes >= config.memoryBytesMax || config.reachedVaultLimit?.() !== undefined;
  if (!isAtLimit && items.valueCount < config.valueCountMax) return true;
  const { plan } = prepared;
  const { key = '', writer } = plan.items[number] ?? {};
  const { byItem, hasDeletion } = valuesOf(prepared);
  const { value, batch } = byItem.get(number) ?? {};
  if (batch) return false;
  const isShared = plan.units !== undefined || plan.isSeparate;
  const unit = isShared ? (unitsOf(plan).find(numbers => numbers.includes(number)) ?? []) : null;
  const isDeletion = unit ? unit.some(item => byItem.get(item)?.value === null) : hasDeletion;
  if (!value || isDeletion || writer !== undefined) return true;
  const before = items.get(key)?.value;
  return Boolean(before) && (!isAtLimit || value.length <= (before?.length ?? 0));
}
