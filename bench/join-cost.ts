import { FINGER_CONFIG } from '../src/core/routing/finger-table.ts';
import { growRing, QUICK_KEEPER, SETTLE_MS, type Progress } from './grow.ts';

/**
 * Fingers are looked after in rounds of this length, and peers that came together do so together: what is
 * compared must be whole rounds.
 */
const ROUND_MS = 30_000;

/** All join within this, so that the round sees what comes of it. */
const JOINING_MS = 15_000;

/** So few joins, or one for so many peers: against what all of them send, a few would not be seen. */
const COUNT_MIN = 8;
const PEERS_A_JOIN = 20;

export type RingOptions = {
  readonly nodes: number;
  readonly arity: number;
  readonly seed: number;
  readonly onProgress: Progress;
};

/**
 * Messages of the whole ring that one join costs: those of a round in which some join, less what as many
 * peers send in a round in which nobody does. On a ring of its own.
 */
export function measureJoinCost(options: RingOptions): number {
  const { nodes, arity, seed, onProgress } = options;
  const fingers = { ...FINGER_CONFIG, arity };
  const { sim } = growRing(nodes, {
    seed,
    config: { fingers, linkKeeper: QUICK_KEEPER },
    onProgress,
  });
  sim.run(SETTLE_MS);
  const beforeRest = sim.messageCount;
  sim.run(ROUND_MS);
  const perPeerMs = (sim.messageCount - beforeRest) / (ROUND_MS * sim.liveCount);
  const count = Math.max(COUNT_MIN, Math.round(nodes / PEERS_A_JOIN));
  const beforeJoins = sim.messageCount;
  let atRest = 0;
  const run = (forMs: number): void => {
    atRest += perPeerMs * forMs * sim.liveCount;
    sim.run(forMs);
  };
  for (let i = 0; i < count; i++) {
    sim.addPeer();
    run(JOINING_MS / count);
  }
  run(ROUND_MS - JOINING_MS);
  if (sim.memberCount !== nodes + count) throw new Error('not everybody has joined in time');
  onProgress(`${count} peers have joined ${nodes}`);
  return (sim.messageCount - beforeJoins - atRest) / count;
}
