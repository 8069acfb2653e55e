import type { PeerId } from '../../kernel/machine.ts';
import { managersOf, type Plan } from '../../replication/locks/plan.ts';

/** The places that a peer has among the replicated managers. */
export function placesOf(plan: Plan, peer: PeerId): number[] {
  return managersOf(plan).flatMap((manager, place) => (manager === peer ? [place] : []));
}
