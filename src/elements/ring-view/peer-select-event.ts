import type { PeerRef } from '../../core/kernel/machine.ts';

/** A peer was selected in a `<ring-view>`, or deselected: then `peer` is null. */
export class PeerSelectEvent extends Event {
  readonly peer: PeerRef | null;
  constructor(peer: PeerRef | null) {
    super('peerselect', { bubbles: true });
    this.peer = peer;
  }
}

declare global {
  interface HTMLElementEventMap {
    peerselect: PeerSelectEvent;
  }
}
