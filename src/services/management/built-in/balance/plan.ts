import type { Id } from '../../../../index.ts';
import type { Cost } from '../../loop/definition.ts';
import { Circle, sumOfSquares, type Member } from './circle.ts';
import { bestLayout, bestStep, type Layout, type Places } from './layout.ts';

/** Up to this many members the whole layout is planned: single steps can take twice as many moves. */
const WHOLE_LAYOUT_MAX = 16;

/** Multiples of the price of a move that are tried in turn, to reach the goal with few moves. */
const PRICE_FACTORS = [16, 8, 4, 2, 1];

export interface BalanceSituation {
  readonly members: readonly Member[];
  readonly degree: number;
  /** The relative load of each slot. */
  readonly weights: readonly number[];
}

export interface BalanceLimits {
  /** The goal for the largest load, as a multiple of the mean. */
  readonly spreadMax: number;
  /** A move must lower the sum of squared loads by more than this; the mean load is 1. */
  readonly moveCost: number;
}

export interface Relocation {
  readonly peer: string;
  readonly position: Id;
  /** The number of moves in the plan, including this one. */
  readonly moveCount: number;
  /** The sum of squared loads before and after the whole plan, and the price of its moves. */
  readonly cost: Cost;
}

/** The first move of a plan that evens out the load; null if no plan gains more than its moves cost. */
export function planRelocation(
  situation: BalanceSituation,
  limits: BalanceLimits,
): Relocation | null {
  const { degree, weights } = situation;
  // With no more members than replicas, every member holds a share of every slot.
  if (situation.members.length <= degree || !weights.some(weight => weight > 0)) return null;
  const members = inRingOrder(situation.members);
  const circle = new Circle(weights, degree, members.length);
  const edges = members.map(({ position }) => circle.edgeAt(position));
  const layout = chooseLayout(
    { circle, edges, fixed: members.map(({ isFixed = false }) => isFixed) },
    limits,
  );
  const after = members.map((member, i) => {
    const target = layout.targets[layout.movers.indexOf(i)];
    return target === undefined ? member : { ...member, position: circle.positionOf(target) };
  });
  // Ranges decide the load only as far as the core's rule for browsers lets them.
  const moveCount = layout.movers.length;
  const cost = {
    before: sumOfSquares(circle.ownedLoads(members)),
    after: sumOfSquares(circle.ownedLoads(inRingOrder(after))),
    move: limits.moveCost * moveCount,
  };
  const first = firstMove(circle, edges, layout);
  const peer = first && members[first.mover]?.peer;
  if (!first || !peer || cost.before - cost.after <= cost.move) return null;
  return { peer, position: circle.positionOf(first.target), moveCount, cost };
}

function inRingOrder(members: readonly Member[]): Member[] {
  return [...members].sort((a, b) => a.position - b.position);
}

function chooseLayout(places: Places, limits: BalanceLimits): Layout {
  const { circle, edges } = places;
  if (edges.length > WHOLE_LAYOUT_MAX) return bestStep(places, limits.moveCost);
  let layout: Layout = { movers: [], targets: [], cost: Infinity };
  for (const factor of PRICE_FACTORS) {
    layout = bestLayout(places, factor * limits.moveCost);
    const { movers, targets } = layout;
    const after = [...edges.filter((_, i) => !movers.includes(i)), ...targets];
    if (movers.length > 0 && Math.max(...circle.rangeLoads(after)) <= limits.spreadMax) break;
  }
  return layout;
}

/** Any mover may take any target, so the pair that helps most at once goes first. */
function firstMove(
  circle: Circle,
  edges: readonly number[],
  { movers, targets }: Layout,
): { mover: number; target: number } | null {
  const taken = new Set(edges.map(edge => edge % circle.cellCount));
  let best: { mover: number; target: number; cost: number } | null = null;
  for (const target of targets.filter(edge => !taken.has(edge % circle.cellCount))) {
    for (const mover of movers) {
      const cost = sumOfSquares(circle.rangeLoads(edges.with(mover, target)));
      if (!best || cost < best.cost) best = { mover, target, cost };
    }
  }
  return best;
}
