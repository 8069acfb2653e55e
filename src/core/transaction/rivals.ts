import { partitionOf } from '../replication/content/partition-key.ts';
import type { LockTable, Part } from '../replication/locks/lock-table.ts';
import type { Plan } from '../replication/locks/plan.ts';
import { mayDelete } from '../replication/locks/written.ts';
import { valuesOf } from './prepared-values.ts';
import type { TransactionPrepare } from './transaction-message.ts';

/** Larger plans lock item by item, because the joint check takes quadratic time. */
const JOINT_ITEMS_MAX = 64;

/** The transactions whose locks keep this one from locking the item. `rows` are the item's keys if it is a batch. */
export function rivalsOf(
  locks: LockTable,
  prepare: TransactionPrepare,
  number: number,
  rows: readonly string[] | undefined,
): Part[] {
  const { id, plan } = prepare;
  return lockedWith(plan, number).flatMap(other => {
    const item = plan.items[other];
    if (!item) return [];
    if (item.isPresence) return locks.deleters(item.key, id);
    const keys = other === number && rows ? rows : [item.key];
    const keepsValue = (): boolean => !mayDelete(valuesOf(prepare).byItem.get(other));
    return keys.flatMap(key =>
      locks
        .rivals(key, item.op === 'read', id, item.ranges)
        .filter(rival => !(locks.holdsPresence(rival, key) && keepsValue())),
    );
  });
}

/**
 * The items that must be free before this one is locked. In a partition of which the plan reads a range, these are all
 * of its items. Locks on different rows do not exclude each other, but each blocks the range. So in a crowd that checks
 * a range and inserts into it, the losers would always hold some row, and no transaction would get the range.
 */
function lockedWith({ items }: Plan, number: number): number[] {
  if (items.length > JOINT_ITEMS_MAX) return [number];
  const partition = partitionOf(items[number]?.key ?? '');
  if (partition === null || !items.some(({ key }) => key === partition)) return [number];
  return items.flatMap(({ key }, other) => (key.startsWith(partition) ? [other] : []));
}
