import { LEVELS } from './contract.ts';
import type { Edge } from './edge.ts';
import { PATH_LENGTH_MAX, PLACES_MAX } from './limits.ts';
import type { Climber, Offer, Totals } from './messages.ts';

/** A report names this many nodes with free places, and at most as many with weak children. */
const OFFERS_KEPT = 4;

/** Whether a viewer that has proved `strength` places can use the offer. */
export function suits({ free, weakest }: Offer, strength: number): boolean {
  return free > 0 || weakest < strength;
}

/**
 * The best offers of a list, highest in the tree first. `noise` is added to each depth, so that a
 * crowd does not compete for the same few places.
 */
export function bestOffers(offers: readonly Offer[], noise: () => number): Offer[] {
  const sorted = offers
    .filter(offer => suits(offer, PLACES_MAX))
    .map(offer => ({ offer, rank: offer.depth + noise() / Math.sqrt(offer.free || 1) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ offer }) => offer);
  const free = sorted.filter(offer => offer.free > 0).slice(0, OFFERS_KEPT);
  const full: Offer[] = [];
  for (const offer of sorted) {
    if (offer.free > 0) continue;
    // A lower node is worth naming only if it suits viewers that the higher ones do not.
    const asGood = full.filter(({ weakest }) => weakest <= offer.weakest).length;
    if (asGood < (offer.weakest === 0 ? OFFERS_KEPT : 2)) full.push(offer);
  }
  return [...free, ...full];
}

/** The depth below which a viewer gains two hops or more by moving to a typical free place. */
export function depthGoal(offers: readonly Offer[]): number {
  const depths = offers.flatMap(({ free, depth }) => (free > 0 ? depth : []));
  const median = depths.sort((a, b) => a - b)[Math.floor(depths.length / 2)];
  return median === undefined ? PATH_LENGTH_MAX : median + 2;
}

/** The strongest climber, and of equally strong ones the one whose subtree ends deepest. */
export function betterClimber(a: Climber | null, b: Climber | null): Climber | null {
  if (!a || !b) return a ?? b;
  return (b.strength - a.strength || b.reach - a.reach) > 0 ? b : a;
}

/** The best climber among the children and their subtrees. */
export function bestClimber(children: readonly Edge[]): Climber | null {
  let best: Climber | null = null;
  for (const { address, report } of children) {
    if (!report) continue;
    const { strength } = report.profile;
    const own = strength === null ? null : { address, strength, reach: report.totals.height + 1 };
    const below = report.climber && { ...report.climber, reach: report.climber.reach + 1 };
    best = betterClimber(betterClimber(best, own), below);
  }
  return best;
}

/** The totals of no viewers. */
export function emptyTotals(): Totals {
  const levels = LEVELS.map(() => 0);
  const room = { room: 0, roomIfRaised: 0, roomAtFloor: 0 };
  return { viewers: 0, levels, delayMsSum: 0, delayMsMax: 0, height: 0, ...room };
}

/** Adds the totals of a child's subtree to `sum`. */
export function addTotals(sum: Totals, part: Totals): void {
  sum.viewers += part.viewers;
  for (let i = 0; i < LEVELS.length; i++) {
    sum.levels[i] = (sum.levels[i] ?? 0) + (part.levels[i] ?? 0);
  }
  sum.delayMsSum += part.delayMsSum;
  sum.delayMsMax = Math.max(sum.delayMsMax, part.delayMsMax);
  sum.height = Math.max(sum.height, part.height + 1);
  sum.room += part.room;
  sum.roomIfRaised += part.roomIfRaised;
  sum.roomAtFloor += part.roomAtFloor;
}
