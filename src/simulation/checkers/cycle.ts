import type { PeerId } from '../../core/kernel/machine.ts';
import type { RingState } from '../../core/ring/ring-state.ts';

/** The ring state of a live peer; null if the peer is gone. */
export type StateOf = (peer: PeerId) => RingState | null;

/** The next peer on the way around the ring. */
export type NextOf = (state: RingState) => PeerId;

/** The successor, whether or not it is alive. */
const successorOf: NextOf = ({ succ }) => succ.peer;

/** The first live successor, as after a repair; the first one of the list if none is alive. */
export function liveSuccessorOf(stateOf: StateOf): NextOf {
  return ({ succ, successors }) =>
    [succ, ...successors].find(({ peer }) => stateOf(peer) !== null)?.peer ?? succ.peer;
}

/**
 * Follows `nextOf` from each of `members`. Describes the fault, or returns null when all lead to one cycle that goes
 * around the circle once. Each step is checked once.
 */
export function cycleFault(
  members: readonly { readonly id: PeerId }[],
  stateOf: StateOf,
  nextOf: NextOf = successorOf,
): string | null {
  /** The start from which each peer was reached first. */
  const reached = new Map<PeerId, number>();
  let cycle: PeerId[] | null = null;
  for (const [start, { id: first }] of members.entries()) {
    const path: PeerId[] = [];
    let peer = first;
    while (!reached.has(peer)) {
      const state = stateOf(peer);
      if (!state) return `from ${first} the way ends at ${peer}`;
      reached.set(peer, start);
      path.push(peer);
      peer = nextOf(state);
    }
    if (reached.get(peer) !== start) continue; // It leads to a peer that was reached before.
    const found = path.slice(path.indexOf(peer));
    if (cycle) return `two cycles: one at ${cycle[0]}, one at ${found[0]}`;
    cycle = found;
  }
  const turns = cycle ? windings(cycle, stateOf) : 1;
  return turns === 1 ? null : `the ring winds around the circle ${turns} times`;
}

/** The number of turns of a cycle: the number of its steps to a lower position. */
function windings(cycle: readonly PeerId[], stateOf: StateOf): number {
  const positions = cycle.map(peer => stateOf(peer)?.self.position ?? 0);
  return positions.filter((position, i) => {
    const next = positions[(i + 1) % positions.length] ?? 0;
    return next <= position;
  }).length;
}
