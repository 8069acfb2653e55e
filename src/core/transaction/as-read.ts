import type { ItemTable } from '../replication/content/item-table.ts';
import { RANGES_CONTENT, type PlannedItem } from '../replication/locks/plan.ts';
import type { CommitItem } from './transaction-contract.ts';
import type { Claim } from './turns/turn-message.ts';

/** What the owners are told of an item, without its values. */
export function claimOf({
  key,
  base,
  value,
  batch,
  wasAbsent,
  content,
  ranges,
}: CommitItem): Claim {
  return {
    key,
    op: value === undefined && !batch ? 'read' : base === null ? 'blind' : 'write',
    base: base ?? 0,
    ...(wasAbsent && { wasAbsent: true as const }),
    ...(content !== undefined && { content }),
    ...(ranges && { content: RANGES_CONTENT, ranges: [...ranges] }),
  };
}

/** Whether the item was not written here since it was read. A replica with an older version passes, too. */
export function isAsRead(
  items: ItemTable,
  { key, base, wasAbsent, isPresence, content, ranges }: Claim & Pick<PlannedItem, 'isPresence'>,
  counter: number,
): boolean {
  if (ranges) return ranges.every(one => items.rangeContent(key, one) === one.content);
  if (content !== undefined) return items.content(key) === content;
  const isThere = (items.get(key)?.value ?? null) !== null;
  // A committed deletion has reached a majority, so a replica that has missed it cannot decide the vote.
  if (isPresence && isThere) return true;
  return counter <= base && !(wasAbsent === true && isThere);
}
