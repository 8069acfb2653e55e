import type { Id } from '../kernel/identifier.ts';
import type { LinkOutbox, PeerId, PeerRef } from '../kernel/machine.ts';
import type { LinkMessage } from './link-message.ts';
import type { LinkEvent } from './link-table.ts';
import type { RingMessage, RingRouted, RingSampleOk, RingTerms } from './ring-message.ts';

export type RingEvent =
  /** This peer has a place on a ring, or is a ring of one. */
  | { readonly type: 'ring.joined' }
  | { readonly type: 'ring.joinFailed' }
  /** All contacts that could give a place are of another network than this peer's store. */
  | { readonly type: 'ring.refused'; readonly contact: PeerId; readonly terms: RingTerms }
  /** A peer with a place in another network of the same name was met. */
  | { readonly type: 'ring.otherLineage'; readonly with: PeerRef; readonly terms: RingTerms }
  /**
   * The range has a new beginning. It grew into what `from` held if `isGained`, else it shrank in favour of
   * `pred`. `from` is the former predecessor.
   */
  | {
      readonly type: 'ring.predChanged';
      readonly from: PeerRef;
      readonly pred: PeerRef;
      readonly isGained: boolean;
      /** The peer that held the range, if it is alive to hand it over. */
      readonly leaver: PeerRef | null;
    }
  | { readonly type: 'ring.succChanged' }
  /** Other peers are known to exist, and none can be reached. */
  | { readonly type: 'ring.isolated' }
  /** Another ring was met, and merges with this one. */
  | { readonly type: 'ring.mergeStarted'; readonly with: PeerRef }
  /** The merge has moved no pointer of this peer for some time. */
  | {
      readonly type: 'ring.merged';
      readonly with: PeerRef;
      readonly pointerCount: number;
      /** Time from the first pointer that moved to the last, in milliseconds. */
      readonly forMs: number;
    }
  /** Asks for a first contact with one of these peers, or with any peer if the list is empty. */
  | { readonly type: 'ring.probe'; readonly peers: readonly PeerId[] }
  /** The range belongs to another peer now; data may still be on its way. */
  | { readonly type: 'ring.handedOver'; readonly to: PeerRef | null };

/** The routing functions that the ring needs. */
export interface RingRouter {
  /**
   * Asks `ref` itself, by way of peers that reach it, where it stands: null when it has no place, or has not
   * answered in time.
   */
  ask(ref: PeerRef, timeoutMs: number, onAnswer: (found: PeerRef | null) => void): void;
  /**
   * Sends `message` towards `key`, `via` a contact or by this peer's own neighbours; to one peer `only`,
   * wherever the key may lead.
   */
  sendTo(
    key: Id,
    message: RingRouted,
    options: { readonly via?: PeerId | null; readonly only?: PeerId },
  ): void;
  /** Sends an answer back the way a message came. */
  answer(trail: readonly PeerId[], message: RingRouted): void;
  /** Asks, through `contact`, which ranges there are from `key` on. No retries. */
  sample(key: Id, contact: PeerId, onAnswer: (answer: RingSampleOk) => void): void;
}

export type RingOut = LinkOutbox<RingMessage | LinkMessage, RingEvent | LinkEvent>;
