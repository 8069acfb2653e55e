import { distance, type Id } from '../kernel/identifier.ts';
import type { PeerRef } from '../kernel/machine.ts';
import { intervalStart } from './ideals.ts';

/** The parameters of a choice among known peers. */
export type HopChoice = {
  readonly self: PeerRef;
  readonly key: Id;
  /** The width of each level of the search, widest first: `levelWidths`. */
  readonly widths: readonly number[];
  /** The arity k of the search. */
  readonly arity: number;
  /** The distance to the successor: roughly the distance between two neighbours here. */
  readonly reach: number;
  isUsable(ref: PeerRef): boolean;
  /** The round trip in milliseconds; null while it is not known. */
  roundTripMs(ref: PeerRef): number | null;
};

/**
 * Chooses the known peer to send a message for `key` to; null when none of them stands before the key. A peer
 * exactly at the key is its owner, and taken at once.
 *
 * Distance decides first: only peers in the same k-ary interval as the key are considered, or, if there are
 * none, the peer next before the key. So whatever the round trips are, a search has at most the hops of one
 * with perfect fingers. Among the peers of that interval the one with the lowest cost is taken: its round trip
 * plus that of the levels that remain after it, each of which counts as the mean round trip of the candidates.
 * With equal round trips that is the peer next before the key. (Proximity route selection; Gummadi et al., "The
 * impact of DHT routing geometry on resilience and proximity", 2003.)
 */
export function chooseHop(known: Iterable<PeerRef>, choice: HopChoice): PeerRef | null {
  const { self, key, isUsable } = choice;
  const keyDistance = distance(self.position, key);
  const start = intervalStart(keyDistance, choice.widths);
  let closest: PeerRef | null = null;
  let closestDistance = 0;
  const equals: PeerRef[] = [];
  for (const ref of known) {
    const far = distance(self.position, ref.position);
    if (far > keyDistance || far === 0 || far < Math.min(start, closestDistance)) continue;
    if (!isUsable(ref)) continue;
    if (far === keyDistance) return ref;
    if (far >= start) equals.push(ref);
    if (far <= closestDistance) continue;
    closest = ref;
    closestDistance = far;
  }
  return equals.length > 1 ? nearestOf(equals, keyDistance, choice) : closest;
}

function nearestOf(equals: readonly PeerRef[], keyDistance: number, choice: HopChoice): PeerRef {
  const { self, roundTripMs } = choice;
  let sumMs = 0;
  let measuredCount = 0;
  const roundTrips = equals.map(ref => {
    const ms = roundTripMs(ref);
    if (ms === null) return null;
    sumMs += ms;
    measuredCount += 1;
    return ms;
  });
  const meanMs = measuredCount === 0 ? 1 : Math.max(sumMs / measuredCount, Number.MIN_VALUE);
  let best = equals[0] as PeerRef;
  let bestCost = Infinity;
  let bestLeft = Infinity;
  equals.forEach((ref, i) => {
    const left = keyDistance - distance(self.position, ref.position);
    const cost = (roundTrips[i] ?? meanMs) / meanMs + levelsLeft(left, choice);
    if (cost > bestCost || (cost === bestCost && left >= bestLeft)) return;
    best = ref;
    bestCost = cost;
    bestLeft = left;
  });
  return best;
}

/** Levels of the search that remain; none below the distance between neighbours. */
function levelsLeft(left: number, { reach, arity }: HopChoice): number {
  return Math.max(0, Math.log(left / Math.max(1, reach)) / Math.log(arity));
}
