import { SPACE, type Id } from '../../../../index.ts';

/** The resolution of load measurements. It equals the number of slots of a network. */
export const SLOT_COUNT = 1_024;

/** The search for an owner ends after this many members, which bounds its cost in large rings. */
const SKIPS_MAX = 64;

/** A tab that holds replicas. */
export interface Member {
  readonly peer: string;
  readonly position: number;
  readonly browser: string;
  /** It must not move. */
  readonly isFixed?: boolean;
}

/** The slot of the replica at this position. */
export function slotAt(position: number, degree: number): number {
  return Math.floor(position / (SPACE / degree / SLOT_COUNT)) % SLOT_COUNT;
}

export function sumOfSquares(loads: readonly number[]): number {
  return loads.reduce((sum, load) => sum + load * load, 0);
}

/**
 * The load along the ring, scaled so that a member's mean load is 1. An edge is a border between two cells: edge `e`
 * follows the first `e` cells. Edges may go round the circle more than once.
 */
export class Circle {
  readonly cellCount: number;
  /** The load of the first `i` slots. */
  readonly #sums: number[] = [0];

  /** `weights`: the relative load of each slot; at least one is positive. */
  constructor(weights: readonly number[], degree: number, memberCount: number) {
    this.cellCount = degree * SLOT_COUNT;
    const scale = memberCount / degree / weights.reduce((sum, weight) => sum + weight, 0);
    let sum = 0;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      sum += (weights[slot] ?? 0) * scale;
      this.#sums.push(sum);
    }
  }

  edgeAt(position: number): number {
    return Math.floor((position + 1) / (SPACE / this.cellCount));
  }

  /** The last identifier of the cell before the edge. */
  positionOf(edge: number): Id {
    return ((edge % this.cellCount || this.cellCount) * (SPACE / this.cellCount) - 1) as Id;
  }

  load(from: number, to: number): number {
    return this.#sumTo(to) - this.#sumTo(from);
  }

  /** The loads between consecutive edges. */
  loads(edges: readonly number[]): number[] {
    return edges.slice(1).map((to, i) => this.load(edges[i] ?? to, to));
  }

  /** The loads of all ranges of the ring, if its members are at these edges. */
  rangeLoads(edges: readonly number[]): number[] {
    const sorted = edges.map(edge => edge % this.cellCount).sort((a, b) => a - b);
    return this.loads([...sorted, (sorted[0] ?? 0) + this.cellCount]);
  }

  /** The `count` edges that divide a range most evenly; null if it has too few loaded cells. */
  cuts(from: number, to: number, count: number): number[] | null {
    const cuts: number[] = [];
    for (let left = count, last = from; left > 0; left--) {
      const cut = this.#nearest(last, to, this.load(last, to) / (left + 1));
      if (cut <= last || cut >= to) return null;
      cuts.push(cut);
      last = cut;
    }
    return cuts;
  }

  /**
   * The load that each member would own. Unlike `rangeLoads`, it follows the core's rule that browsers, and the tabs of
   * a browser, share the replicas of a slot evenly. `members` are in ring order.
   */
  ownedLoads(members: readonly Member[]): number[] {
    const loads = members.map(() => 0);
    const edges = members.map(({ position }) => this.edgeAt(position));
    const homes: number[] = [];
    for (let cell = 0, index = 0; cell < this.cellCount; cell++) {
      while ((edges[index] ?? Infinity) <= cell) index++;
      homes.push(index % members.length);
    }
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const owners: number[] = [];
      for (let cell = slot; cell < this.cellCount; cell += SLOT_COUNT) {
        owners.push(nextOwner(members, owners, homes[cell] ?? 0));
      }
      for (const owner of owners) loads[owner] = (loads[owner] ?? 0) + this.load(slot, slot + 1);
    }
    return loads;
  }

  #sumTo(edge: number): number {
    const turn = this.#sums[SLOT_COUNT] ?? 0;
    return Math.floor(edge / SLOT_COUNT) * turn + (this.#sums[edge % SLOT_COUNT] ?? 0);
  }

  /** The edge whose load since `from` is nearest to `wanted`. */
  #nearest(from: number, to: number, wanted: number): number {
    let low = from;
    let high = to;
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.load(from, middle) < wanted) low = middle;
      else high = middle;
    }
    const isLowNearer = wanted - this.load(from, low) < this.load(from, high) - wanted;
    return (isLowNearer && low > from) || high === to ? low : high;
  }
}

/** The first member from `home` on whose browser, and then which itself, has the fewest of the slot's replicas. */
function nextOwner(members: readonly Member[], owners: readonly number[], home: number): number {
  let best = { index: home, clashes: Infinity };
  for (let step = 0; step < Math.min(members.length, SKIPS_MAX) && best.clashes > 0; step++) {
    const index = (home + step) % members.length;
    const siblings = owners.filter(owner => members[owner]?.browser === members[index]?.browser);
    const clashes = siblings.length + siblings.filter(owner => owner === index).length / SKIPS_MAX;
    if (clashes < best.clashes) best = { index, clashes };
  }
  return best.index;
}
