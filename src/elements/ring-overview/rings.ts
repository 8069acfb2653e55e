import { distance, SPACE } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { OverviewPeer, RingOverview } from './ring-source.ts';

/** A ring as formed by the pointers: a cycle of successors, and the branches that lead to it. */
export interface FoundRing {
  /** The peers of the cycle, in the order of successors. */
  readonly core: readonly OverviewPeer[];
  /** Peers whose successors lead to the cycle, but which are not on it. */
  readonly branches: readonly OverviewPeer[];
  /** How many times the cycle goes around the circle; more than once in a loopy ring. */
  readonly turnCount: number;
}

export interface Standing {
  /** The index of its ring. */
  readonly ring: number;
  /** Number of pointers to the ring: 0 on it, more on a branch. */
  readonly depth: number;
  /** The next peer: the first of its successors that is still there. */
  readonly next: OverviewPeer;
  /** Whether its first successor has gone, which it has not noticed yet. */
  readonly isBroken: boolean;
}

export interface RingsFound {
  /** The rings, largest first. */
  readonly rings: readonly FoundRing[];
  /** The standings of all peers that have a place. */
  readonly standings: ReadonlyMap<PeerId, Standing>;
  readonly branchCount: number;
}

/**
 * Finds the rings of an overview by following successors: from each peer to the first one in its successor list that
 * still exists, which the peer will use next.
 */
export function findRings({ peers }: RingOverview): RingsFound {
  const onRing = peers.filter(peer => peer.isOnRing);
  const byId = new Map(onRing.map(peer => [peer.ref.peer, peer]));
  const nexts = new Map(onRing.map(peer => [peer, nextOf(peer, byId)]));
  const rings = cores(onRing, nexts)
    .map(core => ({ core, branches: [] as OverviewPeer[], turnCount: turnsOf(core) }))
    .sort((a, b) => b.core.length - a.core.length);
  const standings = new Map<PeerId, Standing>();
  const place = (peer: OverviewPeer, ring: number, depth: number): void => {
    const next = nexts.get(peer) ?? peer;
    const [first] = peer.successors;
    const isBroken = first !== undefined && first.peer !== next.ref.peer;
    standings.set(peer.ref.peer, { ring, depth, next, isBroken });
    if (depth > 0) rings[ring]?.branches.push(peer);
  };
  rings.forEach(({ core }, ring) => core.forEach(peer => place(peer, ring, 0)));
  // Follows the pointers to a peer whose standing is known, and derives the standings of all peers on the way.
  for (const peer of onRing) {
    const way: OverviewPeer[] = [];
    let at = peer;
    for (; !standings.has(at.ref.peer); at = nexts.get(at) ?? at) way.push(at);
    const root = standings.get(at.ref.peer);
    if (root) way.reverse().forEach((each, i) => place(each, root.ring, root.depth + i + 1));
  }
  const branchCount = rings.reduce((count, { branches }) => count + branches.length, 0);
  return { rings, standings, branchCount };
}

type Nexts = ReadonlyMap<OverviewPeer, OverviewPeer>;

function nextOf(peer: OverviewPeer, byId: ReadonlyMap<PeerId, OverviewPeer>): OverviewPeer {
  for (const { peer: id } of peer.successors) {
    const next = byId.get(id);
    if (next !== undefined) return next;
  }
  return peer; // It is alone, or has lost all peers that it knew.
}

/** Finds every cycle of the pointers; each peer has one pointer, so cycles share no peers. */
function cores(peers: readonly OverviewPeer[], nexts: Nexts): OverviewPeer[][] {
  const walkOf = new Map<OverviewPeer, OverviewPeer>();
  const found: OverviewPeer[][] = [];
  for (const start of peers) {
    let at = start;
    while (!walkOf.has(at)) {
      walkOf.set(at, start);
      at = nexts.get(at) ?? at;
    }
    // Visited on this same walk: the walk has closed a new cycle.
    if (walkOf.get(at) !== start) continue;
    const core = [at];
    for (let each = nexts.get(at); each && each !== at; each = nexts.get(each)) core.push(each);
    found.push(core);
  }
  return found;
}

function turnsOf(core: readonly OverviewPeer[]): number {
  const way = core.reduce((sum, { ref }, i) => {
    const next = core[(i + 1) % core.length];
    return sum + (next ? distance(ref.position, next.ref.position) : 0);
  }, 0);
  return Math.max(1, Math.round(way / SPACE));
}
