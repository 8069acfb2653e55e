import { sumOfSquares, type Circle } from './circle.ts';

/** A new arrangement of the ring: the members `movers` leave their places and take the edges `targets`. */
export interface Layout {
  readonly movers: readonly number[];
  readonly targets: readonly number[];
  /** The sum of squared loads, plus the price of the moves. */
  readonly cost: number;
}

/** The members in ring order. */
export interface Places {
  readonly circle: Circle;
  readonly edges: readonly number[];
  /** Which of them must not move. */
  readonly fixed: readonly boolean[];
}

/** A way to fill the range between two members that stay. */
type Filling = { readonly cuts: readonly number[]; readonly cost: number };

/**
 * The cheapest layout, by dynamic programming over the members that stay. The others divide the ranges between them.
 * Takes time in proportion to the fourth power of the number of members.
 */
export function bestLayout({ circle, edges, fixed }: Places, movePrice: number): Layout {
  const count = edges.length;
  const edgeOf = (i: number): number =>
    (edges[i % count] ?? 0) + (i < count ? 0 : circle.cellCount);
  const known = new Map<number, Filling[]>();
  const fillingsOf = (from: number, to: number): Filling[] => {
    for (let i = from + 1; i < to; i++) if (fixed[i % count]) return [];
    const key = (from % count) * (count + 1) + to - from;
    const found = known.get(key) ?? fillings(circle, edgeOf(from), edgeOf(to), movePrice);
    known.set(key, found);
    return found;
  };
  const layouts = edges.map((_, first) => layoutFrom(first, count, fillingsOf));
  return layouts.reduce((best, layout) => (layout.cost < best.cost ? layout : best));
}

function fillings(circle: Circle, from: number, to: number, movePrice: number): Filling[] {
  const load = circle.load(from, to);
  const found: Filling[] = [];
  // Parts far below the mean are not tried, which keeps the search small.
  for (let count = 0; count <= Math.ceil(1.5 * load); count++) {
    const cuts = circle.cuts(from, to, count);
    if (!cuts) continue;
    const cost = sumOfSquares(circle.loads([from, ...cuts, to])) + movePrice * count;
    found.push({ cuts, cost });
  }
  return found;
}

type Step = { readonly at: number; readonly cost: number } & (
  | { readonly before: Step; readonly cuts: readonly number[] }
  | { readonly before: null }
);

/** The cheapest layout in which the member `first` stays. */
function layoutFrom(
  first: number,
  count: number,
  fillingsOf: (from: number, to: number) => Filling[],
): Layout {
  // steps[i][n]: the cheapest way to reach the i-th member after the first with n ranges.
  const steps: (Step | undefined)[][] = Array.from({ length: count + 1 }, () => []);
  steps[0] = [{ at: first, cost: 0, before: null }];
  steps.forEach((row, to) => {
    for (let from = 0; from < to; from++) {
      for (const { cuts, cost } of fillingsOf(first + from, first + to)) {
        steps[from]?.forEach((before, used) => {
          const ranges = used + cuts.length + 1;
          if (!before || ranges > count) return;
          if (before.cost + cost >= (row[ranges]?.cost ?? Infinity)) return;
          row[ranges] = { at: first + to, cost: before.cost + cost, before, cuts };
        });
      }
    }
  });
  const last = steps[count]?.[count];
  const movers: number[] = [];
  const targets: number[] = [];
  for (let step = last; step?.before; step = step.before) {
    targets.push(...step.cuts);
    for (let i = step.before.at + 1; i < step.at; i++) movers.push(i % count);
  }
  return { movers, targets, cost: last?.cost ?? Infinity };
}

/**
 * The best single move: one member leaves its range to its successor, and halves another range or the joined one.
 * (After Karger and Ruhl, "Simple efficient load balancing algorithms for peer-to-peer systems", 2004.)
 */
export function bestStep({ circle, edges, fixed }: Places, movePrice: number): Layout {
  const count = edges.length;
  const edgeOf = (i: number): number =>
    (edges[(i + count) % count] ?? 0) + (Math.floor(i / count) + 1) * circle.cellCount;
  const split = (from: number, to: number): { cut: number; gain: number } => {
    const [cut] = circle.cuts(edgeOf(from), edgeOf(to), 1) ?? [];
    if (cut === undefined) return { cut: 0, gain: -Infinity };
    return { cut, gain: 2 * circle.load(edgeOf(from), cut) * circle.load(cut, edgeOf(to)) };
  };
  // A mover changes two ranges, so one of the best three is still as it was.
  const splits = edges
    .map((_, owner) => ({ owner, ...split(owner - 1, owner) }))
    .sort((a, b) => (a.gain > b.gain ? -1 : 1))
    .slice(0, 3);
  const present = sumOfSquares(circle.rangeLoads(edges));
  let best: Layout = { movers: [], targets: [], cost: present };
  for (let i = 0; i < count; i++) {
    if (fixed[i]) continue;
    const loss = 2 * circle.load(edgeOf(i - 1), edgeOf(i)) * circle.load(edgeOf(i), edgeOf(i + 1));
    const others = splits.filter(({ owner }) => owner !== i && owner !== (i + 1) % count);
    for (const { cut, gain } of [split(i - 1, i + 1), ...others]) {
      const cost = present + loss - gain + movePrice;
      if (cost < best.cost) best = { movers: [i], targets: [cut], cost };
    }
  }
  return best;
}
