import type { PeerId } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';

/** The sender of a routed message: the first of its trail, or this peer itself. */
export function originOf(delivery: { readonly trail: readonly PeerId[] }, ring: RingState): PeerId {
  return delivery.trail[0] ?? ring.self.peer;
}
