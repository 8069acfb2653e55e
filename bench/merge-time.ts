import { DETECTOR_CONFIG, type DetectorConfig } from '../src/core/ring/failure-detector.ts';
import type { SimulatedPeer } from '../src/simulation/world/simulation.ts';
import { growRing, untilPerfect, type GrownRing, type Progress } from './grow.ts';

export type MergeOptions = {
  readonly nodes: number;
  readonly seed: number;
  /** `MergeConfig.fanOut`: 0 is the linear version. */
  readonly fanOut: number;
  readonly onProgress: Progress;
};

export type MergeFigures = {
  /** From the moment one peer is told of the other ring until every successor is right, */
  readonly delays: number;
  /** and until the ring is perfect; both in message delays. */
  readonly perfectDelays: number;
  /** Messages of the merge itself: walks, hints, and what moves pointers. */
  readonly messagesPerPeer: number;
};

/** One message, one way, milliseconds. All take the same. */
export const DELAY_MS = 50;

/** Links over the cut fail after this; what matters is what comes after. */
const LINK_FAILURE_MS = 2_000;

/** The cut outlasts every attempt to make a new link over it: those give up after 30 s. */
const CUT_MS = 40_000;

/** With two rings as they are then, and calm, the merge begins. */
const CALM_MS = 1_000;

/**
 * A failure detector that has nothing to find. That it looks four times a second is almost half the
 * work of simulating 10,000 peers at rest, and a linear merge takes them half an hour.
 */
const ASLEEP: Partial<DetectorConfig> = {
  tickMs: 10 * DETECTOR_CONFIG.tickMs,
  nearPingMs: 100 * DETECTOR_CONFIG.nearPingMs,
  farPingMs: 100 * DETECTOR_CONFIG.farPingMs,
  patienceMs: 100 * DETECTOR_CONFIG.patienceMs,
};

/** A merge may take so many delays per peer. */
const DELAYS_PER_PEER_MAX = 40;

/** How often, and after which pauses, peers that the cut left without any successor are brought back. */
const MEND_COUNT_MAX = 20;
const MEND_MS = 5_000;

/**
 * One peer in 2^8 loses all of its successors by the cut, and is left alone or with a few others. In
 * life it merges by itself, as the two halves would: which is off here. So it is told to.
 */
function mendFragments(
  { sim, order }: GrownRing,
  halves: readonly (readonly SimulatedPeer[])[],
): void {
  for (let i = 0; i < MEND_COUNT_MAX && !order.isPerfect; i++) {
    for (const half of halves) {
      const misled = half.filter(host => order.isMisled(host));
      for (const host of misled) {
        const ref = sim.random.pick(half).peer?.ring.state.self;
        if (ref && ref.peer !== host.id) sim.merge(host, ref);
      }
    }
    sim.runUntil(() => order.isPerfect, MEND_MS);
  }
}

/**
 * How long two halves of a ring, cut apart at random, take to become one ring again, once a peer of
 * one is told of a peer of the other.
 *
 * Heartbeats come ten times as slow as usual, and next to never while the rings merge: no peer dies
 * here, links that the cut takes fail by themselves, and a merge does not wait for heartbeats. All else
 * is as usual.
 */
export function measureMerge({ nodes, seed, fanOut, onProgress }: MergeOptions): MergeFigures {
  const detector = {
    ...DETECTOR_CONFIG,
    nearPingMs: 10 * DETECTOR_CONFIG.nearPingMs,
    farPingMs: 10 * DETECTOR_CONFIG.farPingMs,
  };
  const ring = growRing(nodes, {
    seed,
    onProgress,
    network: {
      latency: { type: 'uniform', minMs: DELAY_MS, maxMs: DELAY_MS },
      linkFailureMs: LINK_FAILURE_MS,
    },
    config: {
      merge: { isAutomatic: false, fanOut },
      detector,
    },
  });
  const { sim, order } = ring;
  const members = sim.members;
  const half = new Set(sim.random.sample(members, Math.floor(nodes / 2)));
  const halves = [[...half], members.filter(host => !half.has(host))] as const;
  sim.partition(halves.map(side => side.map(({ id }) => id)));
  order.expect(halves);
  sim.run(CUT_MS);
  mendFragments(ring, halves);
  untilPerfect(ring, `the cut of ${nodes} peers in two (seed ${seed})`);
  onProgress(`two rings of ${halves.map(side => side.length).join(' and ')} are perfect`);
  sim.heal();
  sim.run(CALM_MS);
  if (!order.isPerfect) throw new Error(`two rings did not stay perfect (seed ${seed})`);
  const [host, other] = halves.map(side => side[0]) as [SimulatedPeer, SimulatedPeer];
  const ref = other.peer?.ring.state.self;
  if (!ref) throw new Error(`${other.id} is not there (seed ${seed})`);
  let messages = 0;
  sim.onSend.push((_, { type }) => {
    if (MERGE_MESSAGES.has(type)) messages += 1;
  });
  order.expect();
  // All peers share this object.
  Object.assign(detector, ASLEEP);
  const beganMs = sim.nowMs;
  sim.merge(host, ref);
  if (!sim.runUntil(() => order.isOrdered, nodes * DELAYS_PER_PEER_MAX * DELAY_MS)) {
    throw new Error(`${nodes} peers did not merge with fan-out ${fanOut} (seed ${seed})`);
  }
  const delays = (sim.nowMs - beganMs) / DELAY_MS;
  onProgress(`merged after ${delays.toFixed(0)} delays`);
  untilPerfect(ring, `the merge of ${nodes} peers (seed ${seed})`);
  const perfectDelays = (sim.nowMs - beganMs) / DELAY_MS;
  return { delays, perfectDelays, messagesPerPeer: messages / nodes };
}

const MERGE_MESSAGES: ReadonlySet<string> = new Set([
  'ring.mergeLookup',
  'ring.mergeHint',
  'ring.tryMerge',
]);
