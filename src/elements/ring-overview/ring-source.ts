import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId, PeerRef } from '../../core/kernel/machine.ts';

/** One peer of a ring as seen from outside. */
export interface OverviewPeer {
  readonly ref: PeerRef;
  /** Its label in the drawing, a few characters. */
  readonly name: string;
  /** Whether it has a place on a ring, so that other peers rely on it. */
  readonly isOnRing: boolean;
  /** Its successor list, nearest first; empty when it is alone. */
  readonly successors: readonly PeerRef[];
  /** Its predecessor; null while it knows none. */
  readonly pred: PeerRef | null;
  /** Peers that it suspects. */
  readonly suspected: readonly PeerId[];
  /** Peers that it has lost and remembers for a merge. */
  readonly passive: readonly PeerRef[];
  /** The peer of another ring with which its current merge began; null without a merge. */
  readonly mergingWith: PeerRef | null;
  /** Whether it is paused, like a frozen page. */
  readonly isPaused: boolean;
  /** Whether a suspicion of it has just ended. */
  readonly isCleared: boolean;
  /** The number of its part of a partitioned network. */
  readonly side: number;
}

/** One or several whole rings at one moment, as a simulation can see them, but no peer can. */
export interface RingOverview {
  /** All running peers. */
  readonly peers: readonly OverviewPeer[];
}

/**
 * The source of a `<ring-view>`: a `Tabring`, which shows the ring as its peer sees it, or a `SimulatedRing`, which
 * shows the whole ring.
 */
export interface RingSource {
  snapshot(): RingSnapshot | RingOverview;
  /** Calls `listener` when the snapshot may have changed. Returns a function that removes it. */
  on(type: 'ringchange', listener: () => void): () => void;
  /** One peer's own view of the ring; null when that peer is gone. */
  inspect?(peer: PeerId): RingSnapshot | null;
  /** The label of a peer, even if it has left the overview. */
  nameOf?(peer: PeerId): string;
}

export function isOverview(snapshot: RingSnapshot | RingOverview): snapshot is RingOverview {
  return 'peers' in snapshot;
}
