import type { PeerConfig } from '../src/core/peer/contract.ts';
import { LINK_KEEPER_CONFIG } from '../src/core/routing/link-keeper.ts';
import type { SimulatedNetwork } from '../src/simulation/world/network.ts';
import { Simulation } from '../src/simulation/world/simulation.ts';
import { RingOrder } from './ring-order.ts';

/** Tells how far a measurement is. */
export type Progress = (text: string) => void;

/** All join within this, or one every so often if that is sooner. */
const GROW_MS = 10_000;
const JOIN_INTERVAL_MS = 50;
const FOUNDING_MS = 500;

/** After a change nearby fingers are looked after more often, for about a minute. */
export const SETTLE_MS = 60_000;

/** A ring that is not perfect so long after the last change will not be. */
export const PATIENCE_MS = 300_000;

export type GrownRing = { readonly sim: Simulation; readonly order: RingOrder };

/** Grows a ring of `nodes` peers that hold no data, and waits until it is perfect. */
export function growRing(
  nodes: number,
  options: {
    readonly seed: number;
    readonly network?: SimulatedNetwork;
    readonly config?: PeerConfig;
    readonly onProgress: Progress;
  },
): GrownRing {
  const { seed, network, config, onProgress } = options;
  const sim = new Simulation({
    seed,
    hasCodec: false,
    config: { hasReplicas: false, ...config },
    ...(network && { network }),
  });
  const order = new RingOrder(sim);
  const intervalMs = Math.min(JOIN_INTERVAL_MS, GROW_MS / nodes);
  for (let i = 0; i < nodes; i++) {
    sim.addPeer();
    sim.run(i === 0 ? FOUNDING_MS : intervalMs);
    if (i % 500 === 499) onProgress(`${i + 1} of ${nodes} peers are there`);
  }
  if (!sim.runUntil(() => sim.memberCount === nodes, PATIENCE_MS)) {
    throw new Error(`only ${sim.memberCount} of ${nodes} peers became members (seed ${seed})`);
  }
  order.expect();
  untilPerfect({ sim, order }, `growing to ${nodes} (seed ${seed})`);
  onProgress(`the ring of ${nodes} is perfect`);
  return { sim, order };
}

/** Milliseconds until the ring is perfect. Throws when that takes too long. */
export function untilPerfect({ sim, order }: GrownRing, after: string): number {
  const beganMs = sim.nowMs;
  if (sim.runUntil(() => order.isPerfect, PATIENCE_MS)) return sim.nowMs - beganMs;
  const count = order.imperfectCount;
  throw new Error(`${PATIENCE_MS} ms after ${after}, ${count} peers are not in their place`);
}

/** Links that nobody needs go within seconds instead of minutes: the rest is reached sooner. */
export const QUICK_KEEPER = {
  ...LINK_KEEPER_CONFIG,
  idleMs: 10_000,
  tickMs: 2_000,
  questionCountMax: 8,
};
