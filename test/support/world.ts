import type { JoinOptions, Tabring } from '../../src/index.ts';
import { HEAL_MS_MAX } from '../simulation/workloads/overlay-run.ts';
import { overlayFaults } from '../../scripts/lab/simulation/checks.ts';
import { replicaFaults } from '../../scripts/lab/simulation/replica-checks.ts';
import {
  Simulation,
  type DriveOptions,
  type SimulationOptions,
} from '../../src/simulation/index.ts';

export const JOIN = { network: 'simulated', role: 'member' } as const;

/** For tests in which keys must have different owners. */
export const SPREAD = { ...JOIN, placement: 'spread' } as const;

/** For tests in which tabs continue without the missing ones. */
export const CONTINUING = { ...JOIN, mayContinue: true } as const;

/** For tests in which a new device also founds a second network, although the first one has data. */
export const FORKING = { ...CONTINUING, mayFound: 'always' } as const;

/** A round trip of 50 ms. */
export const NETWORK = { latency: { type: 'uniform', minMs: 24, maxMs: 26 } } as const;

/** Typed so that a test can destructure the first rings. */
export type Rings = readonly [Tabring, Tabring, Tabring, Tabring, ...Tabring[]];

export interface WorldOptions extends Partial<SimulationOptions> {
  /** The options with which tabs join. Default: `JOIN`. */
  readonly join?: JoinOptions;
}

/** Simulated tabs with real rings. The defaults are the cheapest to simulate: four slots, and no codec. */
export class World {
  readonly sim: Simulation;
  readonly joinOptions: JoinOptions;

  constructor({ join = JOIN, ...options }: WorldOptions = {}) {
    this.sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false, ...options });
    this.joinOptions = join;
  }

  join(options: Partial<JoinOptions> = {}): Promise<Tabring> {
    return this.sim.join({ ...this.joinOptions, ...options });
  }

  /** Opens tabs one after the other. */
  async joinAll(count: number): Promise<Rings> {
    const rings: Tabring[] = [];
    while (rings.length < count) rings.push(await this.join());
    return rings as unknown as Rings;
  }

  /** Cuts each of these tabs off from all others. */
  cut(...rings: readonly Tabring[]): void {
    this.sim.partition(rings.map(ring => [this.sim.tabOf(ring).id]));
  }

  until(isMet: () => unknown, withinMs = 20_000): Promise<void> {
    return until(this.sim, isMet, { withinMs, everyMs: 100 });
  }
}

export interface RingsOptions extends WorldOptions, DriveOptions {
  readonly count: number;
  /** The time in which the replicas spread before the test. Default: 5,000. */
  readonly settleMs?: number;
}

/** Runs a test in virtual time, on a settled ring. */
export function withRings<T>(
  { count, settleMs = 5_000, ...options }: RingsOptions,
  test: (rings: Rings, sim: Simulation) => Promise<T>,
): Promise<T> {
  const world = new World(options);
  const run = async (): Promise<T> => {
    const rings = await world.joinAll(count);
    if (settleMs > 0) await world.sim.sleep(settleMs);
    return test(rings, world.sim);
  };
  return world.sim.drive(run, options);
}

/** Waits in virtual time, and fails after `withinMs`. Without `everyMs`, the pauses between checks grow. */
export async function until(
  sim: Simulation,
  isMet: () => unknown,
  { withinMs = 60_000, everyMs }: { withinMs?: number; everyMs?: number } = {},
): Promise<void> {
  for (const startMs = sim.nowMs; !(await isMet());) {
    const waitedMs = sim.nowMs - startMs;
    if (waitedMs >= withinMs) throw new Error(`not within ${withinMs} ms: ${String(isMet)}`);
    await sim.sleep(everyMs ?? 50 + waitedMs / 4);
  }
}

/** Waits until the ring is perfect, and all replicas are in place and equal. Rejects when that takes too long. */
export async function untilWhole(sim: Simulation): Promise<void> {
  for (const faultsOf of [overlayFaults, replicaFaults]) {
    for (let waitedMs = 0; faultsOf(sim).length > 0; waitedMs += 1_000) {
      if (waitedMs >= HEAL_MS_MAX) throw new Error(faultsOf(sim).slice(0, 3).join('; '));
      await sim.sleep(1_000);
    }
  }
}
