import type { PeerId } from '../../kernel/machine.ts';
import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { Item } from '../replica-message.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { holdingReplicas } from '../views/slot-table.ts';
import { replicasOf, type View } from '../views/view.ts';
import type { ItemTable } from './item-table.ts';
import type { HeldItem } from './large-values.ts';
import type { ElementRange } from './partition-key.ts';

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

/**
 * The items that this peer still has of a slot whose replica it has lost. They may be very old, so they count only while
 * no owner is in reach.
 */
export function formerCopyOf(parts: ReplicaParts, slot: number): ReturnType<typeof wholeCopyOf> {
  const known = parts.slots.get(slot);
  if (!known || parts.items.countIn(slot) === 0) return null;
  const isAway = (owner: PeerId): boolean =>
    owner === parts.ring.self.peer || parts.post.isGone(owner);
  return known.view.owners.every(isAway)
    ? { items: parts.items, collected: known.collected }
    : null;
}

/** The peer of a vault that has a majority of the key's cells, and a link to this peer; null if there is none. */
export function vaultOf(
  { slots, placement, post, ring }: ReplicaParts,
  key: string,
): PeerId | null {
  const view = slots.view(placement.slotOf(key));
  const vault = view?.owners.find(isVaultPeer);
  if (!view || !vault || vault === ring.self.peer || post.isGone(vault)) return null;
  return replicasOf(view, vault).length >= placement.majority ? vault : null;
}

/** The same, unless it runs in this browser. Each read from it then costs a round trip. */
export function remoteVaultOf(parts: ReplicaParts, key: string): PeerId | null {
  const vault = vaultOf(parts, key);
  return vault && parts.post.isRemote(vault) ? vault : null;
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

/** The first items of the range that have a value. */
export function rowsIn(
  items: ItemTable,
  query: { partition: string; range: ElementRange; isReverse: boolean; countMax: number },
): HeldItem[] {
  const held: HeldItem[] = [];
  for (const item of items.range(query.partition, query.range, query.isReverse)) {
    if (item.value !== null && held.push(item) >= query.countMax) break;
  }
  return held;
}

/** Adds the values that are on disk. */
export function loadRows(
  { values }: ReplicaParts,
  held: readonly HeldItem[],
  onRows: (rows: (Item & { value: Uint8Array })[]) => void,
): void {
  values.load(held, filled =>
    onRows(filled.flatMap(({ value, ...row }) => (value ? [{ ...row, value }] : []))),
  );
}
