import type { PeerId } from '../kernel/machine.ts';
import type { TransactionParts } from './transaction-contract.ts';

/** The owners of the key's cells, by the view that is known here; none if no view is known. */
export function ownersOf({ replicas }: TransactionParts, key: string): readonly PeerId[] {
  const { slots, placement } = replicas;
  return slots.view(placement.slotOf(key))?.owners ?? [];
}

/** Whether a majority of the key's cells is at this peer, or at peers to which it has a live link. */
export function isNear(parts: TransactionParts, key: string): boolean {
  const { post, replicas } = parts;
  const { placement, ring } = replicas;
  const near = ownersOf(parts, key).filter(one => one === ring.self.peer || !post.isGone(one));
  return near.length >= placement.majority;
}
