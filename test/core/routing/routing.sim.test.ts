import { expect } from 'chai';
import { addPeers, overlay, untilRight } from '../scenario/helpers.ts';
import { randomId, type Id } from '../../../src/core/kernel/identifier.ts';
import { FINGER_CONFIG } from '../../../src/core/routing/finger-table.ts';
import {
  fingerFaults,
  OwnerIndex,
  sortedMembers,
  ringFaults,
} from '../../../scripts/lab/simulation/checks.ts';
import type {
  Simulation,
  SimulatedPeer,
  SimulationOptions,
} from '../../../src/simulation/index.ts';
import { long, sample } from '../../support/scale.ts';

/** Fingers are as they should be this long after the ring is, whatever happened. */
const FINGERS_MS = 45_000;

type Found = {
  readonly owner: SimulatedPeer | null;
  readonly hops: number;
};

/** Of rings of 24 in which a quarter of all pairs cannot be linked. */
const SEEDS_WITH_BRANCHES = [1, 2, 3, 5];

function grown(count: number, options: SimulationOptions): Simulation {
  return addPeers(overlay(options), count, 50);
}

function untilPerfect(sim: Simulation, withinMs = 60_000): void {
  untilRight(sim, ringFaults, { withinMs });
}

function untilFingersAreRight(sim: Simulation): void {
  untilRight(sim, fingerFaults, { withinMs: FINGERS_MS, everyMs: 250 });
}

/** So many lookups of random keys by random peers; `check` sees each answer as it comes. */
function lookUp(
  sim: Simulation,
  count: number,
  check: (key: Id, owner: SimulatedPeer) => void = () => {},
): Found[] {
  const found: Found[] = [];
  for (let i = 0; i < count; i++) {
    const key = randomId(() => sim.random.next());
    sim.call(sim.random.pick(sim.members), { type: 'lookup', key }, result => {
      const owner = result.type === 'found' ? (sim.hosts.get(result.owner.peer) ?? null) : null;
      if (owner) check(key, owner);
      const hops = result.type === 'found' ? result.hops : 0;
      found.push({ owner, hops });
    });
    sim.run(10);
  }
  sim.runUntil(() => found.length === count, 12_000);
  expect(found.length).to.equal(count);
  return found;
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / Math.max(1, numbers.length);
}

function claims(host: SimulatedPeer, key: Id): boolean {
  return host.peer?.ring.state.isResponsible(key) ?? false;
}

describe('routing (simulated)', function () {
  this.timeout(60_000);

  // Goal: log_k N hops by (k − 1)·log_k N fingers. Method: a ring at rest, lookups of random keys.
  // Each level of the search costs a hop with probability (k − 1)/k, and the step to the owner one.
  for (const arity of [2, 4, 8]) {
    it(`needs ((k − 1)/k)·log_k N + 1 hops on average, N = 64 and k = ${arity} (seed 1)`, () => {
      const count = 64;
      const fingers = { ...FINGER_CONFIG, arity };
      const sim = grown(count, { seed: 1, config: { fingers } });
      untilPerfect(sim);
      untilFingersAreRight(sim);
      const hops = lookUp(sim, 400).map(({ hops }) => hops);
      const levels = Math.log(count) / Math.log(arity);
      expect(mean(hops)).to.be.at.most((1 - 1 / arity) * levels + 1);
      expect(Math.max(...hops)).to.be.at.most(levels + 3);
      const sizes = sim.members.map(({ peer }) => [...(peer?.fingers.refs() ?? [])].length);
      expect(mean(sizes)).to.be.at.most((arity - 1) * levels);
    });
  }

  it('repairs its fingers soon after peers have crashed, joined and left (seed 2)', () => {
    const sim = grown(48, { seed: 2 });
    untilPerfect(sim);
    untilFingersAreRight(sim);
    for (const host of sim.random.sample(sim.members, 6)) sim.crash(host);
    for (let i = 0; i < 6; i++) sim.addPeer();
    for (const host of sim.random.sample(sim.members, 3)) sim.leave(host);
    sim.run(500);
    expect(fingerFaults(sim), 'the change did harm').not.to.deep.equal([]);
    untilPerfect(sim);
    untilFingersAreRight(sim);
  });

  it('repairs its fingers soon after two rings have merged (seed 3)', () => {
    const sim = grown(40, { seed: 3 });
    untilPerfect(sim);
    const ids = sim.members.map(({ id }) => id);
    sim.partition([ids.filter((_, i) => i % 2 === 0), ids.filter((_, i) => i % 2 === 1)]);
    sim.run(60_000);
    sim.heal();
    expect(fingerFaults(sim), 'the cut did harm').not.to.deep.equal([]);
    untilPerfect(sim, 120_000);
    untilFingersAreRight(sim);
  });

  // Goal: correction-on-use works by itself. Method: while peers join, whatever corrects a finger
  // otherwise is lost; then two copies of the same world, one with traffic and one without.
  // `finger-table.test.ts` corrects a finger on use, and `router.test.ts` names the ideal for that.
  long(it)('corrects stale fingers on use, without a refresh round (seed 4)', () => {
    const after = (lookupCount: number) => {
      let isLossy = false;
      const config = { fingers: { ...FINGER_CONFIG, refreshMsMax: 10_000_000 } };
      const sim = grown(24, {
        seed: 4,
        config,
        tamper: (_, __, message) =>
          isLossy && (message.type === 'route.badFinger' || message.type === 'route.fingerOk')
            ? null
            : message,
      });
      untilPerfect(sim);
      untilFingersAreRight(sim);
      isLossy = true;
      for (let i = 0; i < 24; i++) {
        sim.addPeer();
        sim.run(50);
      }
      untilPerfect(sim);
      // The pauses between rounds double: after this there is none for longer than the test takes.
      sim.run(60_000);
      const countStale = () => fingerFaults(sim).filter(text => !text.includes('no finger')).length;
      const staleCount = countStale();
      isLossy = false;
      if (lookupCount > 0) lookUp(sim, lookupCount);
      else sim.run(10 * 1_500);
      return { staleCount, leftCount: countStale() };
    };
    const idle = after(0);
    const busy = after(1_500);
    expect(idle.staleCount).to.equal(busy.staleCount);
    expect(idle.staleCount, 'stale').to.be.above(10);
    // The directory has traffic of its own, which corrects some.
    expect(idle.leftCount, 'stale without traffic').to.be.above(2 * busy.leftCount);
    expect(busy.leftCount, 'stale after traffic').to.be.below(busy.staleCount / 5);
  });

  // Goal: no finger makes a lookup wrong. Method: every answer about a range is a lie that gives its
  // sender all that lies between the asker and itself, and no correction arrives.
  it('finds the right owner although many fingers are wrong (seed 5)', () => {
    let isPoisoned = false;
    const sim = grown(32, {
      seed: 5,
      tamper: (_, to, message) => {
        if (!isPoisoned) return message;
        if (message.type === 'route.badFinger') return null;
        const from = sim.hosts.get(to)?.peer?.ring.state.self.position;
        if (message.type !== 'route.fingerOk' || from === undefined) return message;
        return { ...message, from };
      },
    });
    untilPerfect(sim);
    isPoisoned = true;
    for (let i = 0; i < 24; i++) sim.addPeer();
    untilPerfect(sim);
    sim.run(20_000);
    expect(fingerFaults(sim).length, 'wrong fingers').to.be.above(sim.memberCount);
    const owners = new OwnerIndex(sortedMembers(sim));
    let checkedCount = 0;
    lookUp(sim, 400, (key, owner) => {
      checkedCount += 1;
      expect(claims(owner, key)).to.equal(true);
      expect(owner.id).to.equal(owners.of(key)?.id);
    });
    expect(checkedCount).to.equal(400);
  });

  // Goal: lookups find owners in branches. Method: a share of all pairs can never have a link.
  for (const seed of sample(SEEDS_WITH_BRANCHES)) {
    it(`finds every owner though some pairs cannot be linked (seed ${seed})`, () => {
      const network = { unlinkableShare: 0.25 };
      const config = { merge: { isAutomatic: false }, hasRelays: false };
      const sim = grown(24, { seed, network, config });
      sim.run(30_000);
      const branchCount = mean(
        sim.members.map(({ peer }) => peer?.ring.state.branches.length ?? 0),
      );
      expect(branchCount, 'branches').to.be.above(0);
      const found = lookUp(sim, 400, (key, owner) => {
        expect(claims(owner, key), `${key} at ${owner.id}`).to.equal(true);
      });
      const lost = found.filter(({ owner }) => owner === null).length;
      expect(lost, 'lookups without an answer').to.equal(0);
    });
  }

  it('closes idle links, and keeps those to neighbours and fingers (seed 10)', () => {
    const sim = grown(64, { seed: 10 });
    untilPerfect(sim);
    untilFingersAreRight(sim);
    const linkCount = () => mean(sim.members.map(({ peer }) => peer?.links.openLinks.size ?? 0));
    const before = linkCount();
    sim.run(240_000);
    expect(linkCount()).to.be.below(0.85 * before);
    expect(ringFaults(sim)).to.deep.equal([]);
    expect(fingerFaults(sim)).to.deep.equal([]);
    for (const { peer } of sim.members) {
      if (!peer) continue;
      const { state } = peer.ring;
      const near = [
        state.succ,
        state.pred,
        ...state.successors.slice(0, 3),
        ...peer.fingers.refs(),
      ];
      for (const ref of near) expect(peer.links.isOpen(ref.peer), ref.peer).to.equal(true);
    }
  });
});
