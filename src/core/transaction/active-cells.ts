import type { ReplicaParts, ViewGroups } from '../replication/replica-parts.ts';
import { holdingReplicas, isOfLineage, type Slot } from '../replication/views/slot-table.ts';
import { isNewer, type View } from '../replication/views/view.ts';
import type { TransactionOut } from './transaction-contract.ts';

/** This peer's cells that can answer for a slot now, in the epoch known here. */
export type ActiveCells = { readonly slot: Slot; readonly replicas: readonly number[] };

/**
 * The cells of the key's slot that may answer a peer with this view; null while the view is being changed. In a closed
 * view no new votes are cast, but open transactions still have to end. `newer` receives the current view if it is
 * newer.
 */
export function activeCells(
  { slots, placement }: ReplicaParts,
  key: string,
  view: View | undefined,
  newer: ViewGroups,
  out: TransactionOut,
): ActiveCells | null {
  if (view?.owners.length !== placement.degree) {
    out.count('view.strangeSlot');
    return null;
  }
  const number = placement.slotOf(key);
  slots.adopt(number, view, null);
  const slot = slots.get(number);
  if (!slot) return null;
  if (!isOfLineage(slot, view) || isNewer(slot.view, view)) newer.add(number, slot.view);
  if (!isOfLineage(slot, view) || slot.accepted) return null;
  const replicas = holdingReplicas(slot);
  return replicas.length > 0 ? { slot, replicas } : null;
}
