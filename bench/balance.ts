import { randomId, type Id } from '../src/core/kernel/identifier.ts';
import { Placement } from '../src/core/replication/views/placement.ts';
import { Random } from '../src/simulation/world/random.ts';
import { Simulation } from '../src/simulation/world/simulation.ts';
import type { Progress } from './grow.ts';

/** `(from, to]`; the whole circle when both are the same. */
export type Range = { readonly from: Id; readonly to: Id };

/** How evenly the cells of a ring are spread. */
export type Balance = {
  /** Cells of the peer that has most, and of the one that has fewest, over the mean. */
  readonly most: number;
  readonly fewest: number;
  /** The share of slots, 0 to 1, of which some peer has two cells or more. */
  readonly doubled: number;
  /** Different owners of a slot, on average. */
  readonly owners: number;
};

/** How the peers came to their places. */
export const HISTORIES = ['oneByOne', 'atOnce', 'churned', 'halved', 'refilled', 'random'] as const;
export type History = (typeof HISTORIES)[number];

export type BalanceRow = {
  readonly nodes: number;
  readonly degree: number;
  /** Runs; of each figure the worst is told. */
  readonly runs: number;
  /** Null what was left out. */
  readonly balances: Readonly<Record<History, Balance | null>>;
};

/** In larger rings nobody goes: every departure is mended by many, which takes its time. */
const CHURN_NODES_MAX = 256;

/** By default; the figures depend on it only where a peer has few cells. */
const SLOT_COUNT = 1_024;

/** Among more the runs hardly differ, and take long. */
const SEVERAL_RUNS_MAX = 64;

const FOUNDING_MS = 500;
const SETTLE_MS = 5_000;
const PATIENCE_MS = 120_000;

/** Whoever comes next comes so much later: the one before has its place, and a crash is noticed. */
const JOIN_INTERVAL_MS = 500;
const CRASH_INTERVAL_MS = 3_000;
/** In large rings what happens at one place does not meet what happens at another. */
const BUSY_MS = 15_000;

/** What the ranges of all peers, which must cover the circle, make of the cells. */
export function balanceOf(ranges: readonly Range[], placement: Placement): Balance {
  const { degree, slotCount, cellCount } = placement;
  const owners = new Int32Array(cellCount).fill(-1);
  const sizes = ranges.map(({ from, to }, owner) => {
    const run = placement.cellsIn(from, to);
    if (!run) return 0;
    for (const cell of placement.each(run)) {
      if (owners[cell] !== -1) throw new Error(`two owners of cell ${cell}`);
      owners[cell] = owner;
    }
    return placement.size(run);
  });
  if (owners.includes(-1)) throw new Error('a cell without an owner');
  let [doubled, different] = [0, 0];
  for (let slot = 0; slot < slotCount; slot++) {
    const { size } = new Set(placement.cellsOf(slot).map(cell => owners[cell]));
    different += size;
    if (size < degree) doubled += 1;
  }
  const mean = cellCount / ranges.length;
  return {
    most: Math.max(...sizes) / mean,
    fewest: Math.min(...sizes) / mean,
    doubled: doubled / slotCount,
    owners: different / slotCount,
  };
}

/** The ranges of the members of a simulated ring. */
export function rangesOf(sim: Simulation): Range[] {
  return sim.members.flatMap(({ peer }) => {
    if (!peer) return [];
    const { pred, self } = peer.ring.state;
    return [{ from: pred.position, to: self.position }];
  });
}

/** One row: the same number of peers, come to their places in several ways. */
export function measureBalance(options: {
  readonly nodes: number;
  readonly degree: number;
  readonly runs: number;
  readonly onProgress: Progress;
}): BalanceRow {
  const { nodes, degree, onProgress } = options;
  const runs = nodes > SEVERAL_RUNS_MAX ? 1 : options.runs;
  const all = Array.from({ length: runs }, (_, run) => {
    const balances = new BalanceBench(nodes, degree, run + 1).measure();
    onProgress(`N = ${nodes}, f = ${degree}: ${run + 1} of ${runs} runs`);
    return balances;
  });
  const worst = (history: History): Balance | null => {
    const figures = all.flatMap(balances => balances[history] ?? []);
    if (figures.length === 0) return null;
    return {
      most: Math.max(...figures.map(({ most }) => most)),
      fewest: Math.min(...figures.map(({ fewest }) => fewest)),
      doubled: Math.max(...figures.map(({ doubled }) => doubled)),
      owners: Math.min(...figures.map(({ owners }) => owners)),
    };
  };
  const balances = Object.fromEntries(HISTORIES.map(history => [history, worst(history)]));
  return { nodes, degree, runs, balances: balances as BalanceRow['balances'] };
}

class BalanceBench {
  readonly #nodes: number;
  readonly #degree: number;
  readonly #seed: number;
  readonly #placement: Placement;

  constructor(nodes: number, degree: number, seed: number) {
    this.#nodes = nodes;
    this.#degree = degree;
    this.#seed = seed;
    this.#placement = new Placement({ degree, slotCount: SLOT_COUNT });
  }

  measure(): BalanceRow['balances'] {
    const calm = this.#grow(JOIN_INTERVAL_MS);
    const oneByOne = this.#settled(calm);
    const hasChurn = this.#nodes <= CHURN_NODES_MAX;
    const churned = hasChurn ? this.#churn(calm) : null;
    const halved = hasChurn ? this.#halve(calm) : null;
    const refilled = hasChurn ? this.#refill(calm) : null;
    const atOnce = this.#settled(this.#grow(0));
    return { oneByOne, atOnce, churned, halved, refilled, random: this.#random() };
  }

  #grow(intervalMs: number): Simulation {
    const sim = new Simulation({
      seed: this.#seed,
      hasCodec: false,
      degree: this.#degree,
      slotCount: SLOT_COUNT,
      config: { hasReplicas: false },
    });
    sim.addPeer();
    sim.run(FOUNDING_MS);
    this.#add(sim, this.#nodes - 1, intervalMs);
    return sim;
  }

  #add(sim: Simulation, count: number, intervalMs: number): void {
    for (let i = 0; i < count; i++) {
      sim.addPeer();
      sim.run(Math.min(intervalMs, BUSY_MS / count));
    }
  }

  /** Half of the peers go, by turns with and without a goodbye, and each is replaced by a new one. */
  #churn(sim: Simulation): Balance {
    const count = Math.floor(this.#nodes / 2);
    for (let i = 0; i < count; i++) {
      this.#remove(sim, i % 2 === 0 ? 'leave' : 'crash', count);
      this.#add(sim, 1, Math.min(JOIN_INTERVAL_MS, BUSY_MS / count));
    }
    return this.#settled(sim);
  }

  /** Half of the peers leave, and nobody comes. */
  #halve(sim: Simulation): Balance {
    const count = Math.floor(this.#nodes / 2);
    for (let i = 0; i < count; i++) this.#remove(sim, 'leave', count);
    return this.#settled(sim);
  }

  /** As many come as have left. */
  #refill(sim: Simulation): Balance {
    this.#add(sim, Math.floor(this.#nodes / 2), JOIN_INTERVAL_MS);
    return this.#settled(sim);
  }

  #remove(sim: Simulation, how: 'leave' | 'crash', count: number): void {
    const host = sim.anyMember();
    if (!host) throw new Error('nobody is left');
    sim[how](host);
    sim.run(Math.min(how === 'crash' ? CRASH_INTERVAL_MS : JOIN_INTERVAL_MS, BUSY_MS / count));
  }

  #settled(sim: Simulation): Balance {
    sim.run(SETTLE_MS);
    if (!sim.runUntil(() => sim.memberCount === sim.liveCount, PATIENCE_MS)) {
      throw new Error(`only ${sim.memberCount} of ${sim.liveCount} peers have a place`);
    }
    sim.run(SETTLE_MS);
    return balanceOf(rangesOf(sim), this.#placement);
  }

  /** Positions drawn evenly from the circle. */
  #random(): Balance {
    const random = new Random(this.#seed);
    const positions = Array.from({ length: this.#nodes }, () => randomId(() => random.next()));
    positions.sort((a, b) => a - b);
    const ranges = positions.map((to, i) => ({ from: positions.at(i - 1) ?? to, to }));
    return balanceOf(ranges, this.#placement);
  }
}
