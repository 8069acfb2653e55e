import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { Fault } from '../../../src/simulation/faults/fault-plan.ts';
import { runOverlay } from '../../simulation/workloads/overlay-run.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { isLong, long } from '../../support/scale.ts';

const NODES = 7;
const STORM_MS = 6_000;

const numberOf = (peer: PeerId): number => Number(peer.slice('peer-'.length));

/** Half of all pairs have no route, except those with the hub. */
function routes(hub: number, random: Random): (a: PeerId, b: PeerId) => boolean {
  const open = Array.from({ length: NODES * NODES }, () => random.next() < 0.5);
  return (one, other) => {
    const [a, b] = [one, other].map(numberOf).sort((x, y) => x - y) as [number, number];
    return a === hub || b === hub || open[(a - 1) * NODES + b - 1]!;
  };
}

/** The hub and three other peers crash, and return with their stores. One peer is frozen. */
function crashes(hub: number, random: Random): Fault[] {
  const at = (place = 1 + random.below(NODES)) => ({ place, atMs: random.below(STORM_MS) });
  const crash = (place?: number): Fault => ({
    kind: 'crash',
    ...at(place),
    downMs: random.between(100, 5_000),
    isWiped: false,
  });
  const pause: Fault = { kind: 'pause', ...at(), forMs: random.between(500, 4_000) };
  return [crash(hub), crash(), crash(), crash(), pause].sort((a, b) => a.atMs - b.atMs);
}

/**
 * Goal: relayed links are as good as direct ones. Method: storms with transactions, which must be serializable, and
 * must end in one perfect ring with all replicas and fingers.
 */
describe('relays that crash, where half of all pairs cannot link', () => {
  for (let seed = 1; seed <= (isLong ? 200 : 2); seed++) {
    // Seed 2 has transactions, in the default placement.
    const test = seed === 2 ? it : long(it);

    test(`lose no data, and the ring converges (seed ${seed})`, () => {
      const random = new Random(seed);
      const hub = 1 + random.below(2);
      const plan = crashes(hub, random);
      const relays = new Set<number>();
      const { found, faults, work } = runOverlay({
        nodes: NODES,
        seed,
        durationMs: STORM_MS,
        faults: [],
        plan,
        workload: seed % 2 === 0 ? 'append' : 'register',
        placement: seed % 4 < 2 ? 'spread' : 'auto',
        slotCount: 2,
        hasCodec: false,
        hasHub: true,
        network: { canLink: routes(hub, random), linkFailureMs: 4_000 },
        tamper: (host, _, message) => {
          if (message.type === 'relay.frame' && message.from !== host.id) relays.add(host.number);
          return message;
        },
      });
      expect(found).to.deep.equal([]);
      // A planned crash is skipped if the workload has just crashed that peer in a commit.
      expect((faults.crash ?? 0) + (work['aimedCrashes'] ?? 0)).to.be.above(0);
      const isHit = plan.some(fault => fault.kind === 'crash' && relays.has(fault.place));
      expect(isHit, 'a relay has crashed').to.equal(true);
    });
  }
});
