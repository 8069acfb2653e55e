import type { PeerId } from '../../kernel/machine.ts';
import { unknownField } from '../lineage/unknown-slots.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import type { View } from '../views/view.ts';
import type { ItemTable } from './item-table.ts';

/** Whether this peer has a cell of the slot that answers reads now. */
export function isActiveHere({ slots }: ReplicaParts, slot: number): boolean {
  const known = slots.get(slot);
  if (!known || known.accepted || known.view.isClosed) return false;
  return holdingReplicas(known).length > 0;
}

/** For a read that may be outdated: this peer's replica of the slot, or else its standby copy. */
export function wholeCopyOf(
  parts: ReplicaParts,
  slot: number,
): { readonly items: ItemTable; readonly collected: number } | null {
  const known = parts.slots.get(slot);
  if (known && holdingReplicas(known).length > 0) {
    return { items: parts.items, collected: known.collected };
  }
  const table = parts.standby?.()?.table;
  return table ? { items: table.items, collected: table.floorOf(slot) } : null;
}

/** The owner that sends the data of a read: this peer or its holder if it can, else one that seems reachable. `drawn` is in [0, 1). */
export function sourceOf(
  parts: ReplicaParts,
  slot: number,
  view: View,
  drawn: number,
): PeerId | undefined {
  const { ring, post } = parts;
  const owners = [...new Set(view.owners)];
  const self = ring.self.peer;
  if (owners.includes(self) && (owners.length === 1 || isActiveHere(parts, slot))) return self;
  const others = owners.filter(owner => owner !== self);
  const near = others.filter(owner => !post.isGone(owner));
  const holder = parts.holder();
  if (holder && near.includes(holder)) return holder;
  const choice = near.length > 0 ? near : others;
  return choice[Math.floor(drawn * choice.length)];
}

/** Whether a transaction may read this peer's copy of the key, and leave it to its commit to confirm the version. */
export function mayReadOwn(parts: ReplicaParts, key: string): boolean {
  const { placement, slots, items, locks, ring, post } = parts;
  const slot = placement.slotOf(key);
  const known = slots.get(slot);
  if (!known || !isActiveHere(parts, slot) || locks.isWriteLocked(key)) return false;
  // Without a majority, a read fails with nothing written. A commit would take locks, and have no known outcome.
  const near = known.view.owners.filter(owner => owner === ring.self.peer || !post.isGone(owner));
  if (near.length < placement.majority) return false;
  const item = items.get(key);
  if (item?.value) return true;
  if (!item && unknownField(items, slot)?.unknown) return false;
  // A raised floor would hide versions below it that this copy has missed, so the counter would confirm nothing.
  return known.raised <= Math.max(known.collected, item?.version.counter ?? 0);
}
