import type { RingState } from '../../ring/ring-state.ts';
import type { Roster } from '../../ring/roster.ts';
import { roleOf } from '../../ring/traits.ts';

/**
 * The older network stays unless the other one has this many times its browsers. Else a founder that returns alone would
 * make a large network move to its disk, and take the data along when it leaves.
 */
const LARGER_FACTOR = 2;

/** A network below this age displaces no other: it may consist of visitors who found the page empty. */
export const SETTLED_MS = 10 * 60_000;

/**
 * The approximate number of browsers that keep the data of this peer's network: those among the peer and its successors,
 * scaled to the size of the ring. A peer whose traits are unknown counts as a browser of its own. Always-on peers do not
 * count, so that they never make a younger network stay.
 */
export function browserCount(ring: RingState, roster: Pick<Roster, 'cardOf'>): number {
  const sample = [ring.self, ...ring.successors];
  const browsers = new Set<string>();
  for (const { peer } of sample) {
    const traits = roster.cardOf(peer)?.traits;
    const role = traits && roleOf(traits);
    if (role === 'guest' || role === 'always-on') continue;
    browsers.add(traits?.browser ?? peer);
  }
  // Many tabs of a few browsers are still a few browsers.
  const isRepeated = browsers.size <= sample.length / LARGER_FACTOR;
  return Math.max(1, browsers.size * (isRepeated ? 1 : ring.sizeEstimate / sample.length));
}

/** Whether this peer knows of an always-on peer in its network, which may not have written its mark yet. */
export function hasAlwaysOn({ own, candidates }: Pick<Roster, 'own' | 'candidates'>): boolean {
  return [own, ...candidates].some(({ traits }) => traits.role === 'always-on');
}

/** Whether a network with this many browsers is large enough to displace an older one. */
export function isLarger(youngerCount: number, olderCount: number): boolean {
  return youngerCount >= LARGER_FACTOR * olderCount;
}
