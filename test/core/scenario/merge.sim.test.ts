import { expect } from 'chai';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import {
  fingerFaults,
  overlaps,
  overlayFaults,
  ringFaults,
} from '../../../scripts/lab/simulation/checks.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';
import { addPeers, overlay, settle, untilRight } from './helpers.ts';

/** After this every link across a cut has failed, and been given up. */
const LONG_CUT_MS = 40_000;

/** Two rings are one within this, once they can hear each other. */
const MERGE_MS = 30_000;

/** A ring for its shape alone. */
function ring(count: number, seed: number, merge: { isAutomatic?: boolean; fanOut?: number } = {}) {
  // A large ring spends most of its growth on the upkeep of the peers that are already there.
  const intervalMs = count > 100 && !isLong ? 25 : 100;
  // The degree decides the positions, for which the tests count their steps.
  const sim = addPeers(overlay({ seed, degree: 4, config: { merge } }), count, intervalMs);
  settle(sim);
  return sim;
}

function ids(sim: Simulation): PeerId[] {
  return sim.livePeers.map(({ id }) => id);
}

/** Cuts the network into so many parts at random, each of at least two. */
function cut(sim: Simulation, count: number): PeerId[][] {
  const groups: PeerId[][] = Array.from({ length: count }, () => []);
  sim.random.sample(ids(sim), sim.livePeers.length).forEach((id, i) => {
    groups[i < 2 * count ? i % count : sim.random.below(count)]!.push(id);
  });
  sim.partition(groups);
  return groups;
}

function refOf(host: SimulatedPeer): PeerRef {
  return host.peer!.ring.state.self;
}

/** The peers met by following successors from here on. */
function circle(sim: Simulation, from: PeerId): PeerId[] {
  const met: PeerId[] = [];
  for (let id = from; !met.includes(id); id = sim.hosts.get(id)!.peer!.ring.state.succ.peer) {
    met.push(id);
  }
  return met;
}

/** A part may have fallen into several rings, which had no links to each other: those merge, too. */
function expectRingEach(sim: Simulation, groups: readonly (readonly PeerId[])[]): void {
  const isRing = (group: readonly PeerId[]) => circle(sim, group[0]!).length === group.length;
  const untilMs = sim.nowMs + MERGE_MS;
  while (!groups.every(isRing) && sim.nowMs < untilMs) sim.run(500);
  for (const group of groups) {
    expect(circle(sim, group[0]!).sort(), 'a ring of its own').to.deep.equal([...group].sort());
  }
}

function expectOneRing(sim: Simulation): void {
  untilRight(sim, ringFaults, { withinMs: MERGE_MS, everyMs: 100 });
}

describe('the rings of a network partition', () => {
  for (const [count, parts] of [
    [4, 2],
    [9, 3],
    [24, 2],
    [40, 4],
  ] as const) {
    const declare = count < 40 ? it : long(it);
    for (const seed of seedsTo(4)) {
      declare(`merge: ${count} peers in ${parts} parts (seed ${seed})`, () => {
        const sim = ring(count, seed);
        const groups = cut(sim, parts);
        sim.run(LONG_CUT_MS);
        expectRingEach(sim, groups);
        sim.heal();
        expectOneRing(sim);
      });
    }
  }

  it('merge when the partition was so short that links are still open', () => {
    const sim = ring(16, 1);
    cut(sim, 2);
    sim.run(5_000);
    sim.heal();
    expectOneRing(sim);
  });

  it('emit mergeStarted and merged', () => {
    const sim = ring(16, 2);
    cut(sim, 2);
    sim.run(LONG_CUT_MS);
    const said: string[] = [];
    sim.onEvent.push((_, { type }) => said.push(type));
    sim.heal();
    expectOneRing(sim);
    sim.run(10_000);
    expect(said).to.include.members(['ring.mergeStarted', 'ring.merged']);
    expect(sim.members.every(({ peer }) => peer!.ring.merger.merging === null)).to.equal(true);
  });

  it('keep lost peers on the passive list until they have merged', () => {
    const sim = ring(12, 3);
    const [here = [], there = []] = cut(sim, 2);
    sim.run(LONG_CUT_MS);
    const lost = new Set<PeerId>();
    for (const id of here) {
      for (const { ref } of sim.hosts.get(id)!.peer!.ring.merger.passive) lost.add(ref.peer);
    }
    expect([...lost].sort()).to.deep.equal([...there].sort());
    sim.heal();
    expectOneRing(sim);
    sim.run(60_000);
    for (const { peer } of sim.members) expect(peer!.ring.merger.passive).to.deep.equal([]);
  });

  it('keep lost peers on the passive list although links to them keep opening and closing', () => {
    const sim = ring(8, 6);
    const groups = [ids(sim).slice(0, 4), ids(sim).slice(4)];
    const isAcross = (a: PeerId, b: PeerId) => groups[0]!.includes(a) !== groups[0]!.includes(b);
    const drop = (a: PeerId, b: PeerId) => sim.dropLink(sim.hosts.get(a)!, sim.hosts.get(b)!);
    let isCut = true;
    let endCount = 0;
    sim.onEvent.push(({ id }, event) => {
      if (event.type !== 'link.up' || !isAcross(id, event.peer)) return;
      sim.after(1, () => {
        if (isCut && drop(id, event.peer)) endCount += 1;
      });
    });
    for (const a of groups[0]!) for (const b of groups[1]!) drop(a, b);
    sim.run(LONG_CUT_MS);
    expect(endCount, 'links that opened across the cut').to.be.above(8);
    groups.forEach((group, i) => {
      const lost = group.flatMap(id => sim.hosts.get(id)!.peer!.ring.merger.passive);
      const others = new Set(lost.map(({ ref }) => ref.peer));
      // Whose links all led across the cut was alone, and has begun anew: that run nobody has lost.
      const same = groups[1 - i]!.filter(id => sim.hosts.get(id)!.incarnation === 1);
      expect(same.length, 'peers that had somebody left').to.be.above(2);
      expect([...others].sort()).to.deep.equal(same.sort());
    });
    isCut = false;
    expectOneRing(sim);
  });

  for (const [slowness, seed] of [
    [100, 4],
    [150, 3],
  ] as const) {
    it(`merge when a message takes seconds, as between busy pages (${slowness}, seed ${seed})`, () => {
      const sim = ring(8, seed);
      const all = ids(sim);
      sim.partition([all.slice(0, 4), all.slice(4)]);
      sim.run(LONG_CUT_MS);
      sim.setSlowness(slowness);
      sim.run(5_000);
      sim.heal();
      // Links that are begun anew whenever they take long never open, or only by chance.
      expect(sim.runUntil(() => ringFaults(sim).length === 0, 100_000)).to.equal(true);
    });
  }

  /** How often a peer has taken another successor until it has the right one. */
  function stepsTo(sim: Simulation, host: SimulatedPeer, succ: SimulatedPeer): number {
    let count = 0;
    sim.onEvent.push(({ id }, { type }) => {
      if (id === host.id && type === 'ring.succChanged') count += 1;
    });
    const isRight = () => host.peer!.ring.state.succ.peer === succ.id;
    expect(sim.runUntil(isRight, LONG_CUT_MS), 'follows who comes next').to.equal(true);
    return count;
  }

  function inOrder(sim: Simulation): SimulatedPeer[] {
    return [...sim.members].sort((a, b) => refOf(a).position - refOf(b).position);
  }

  it('find the next successor in few steps when all known successors are cut off', () => {
    const sim = ring(400, 7);
    const [first, ...others] = inOrder(sim) as [SimulatedPeer, ...SimulatedPeer[]];
    // So many that the fingers of who comes before them lead far beyond those that are left.
    sim.partition([others.slice(0, 110).map(({ id }) => id)]);
    expect(stepsTo(sim, first, others[110]!), 'of some 90').to.be.below(40);
  });

  it('find the next successor in few steps from the far side of the ring', () => {
    const sim = ring(300, 8, { isAutomatic: false });
    const peers = inOrder(sim);
    const [first, next] = peers as [SimulatedPeer, SimulatedPeer];
    const last = peers.at(-1)!;
    // As if it had joined while all between were cut off.
    sim.merge(first, refOf(peers[200]!));
    sim.run(1_000);
    first.peer!.ring.state.succ = refOf(peers[200]!);
    first.peer!.ring.state.successors = peers.slice(200, 208).map(refOf);
    last.peer!.ring.state.succ = refOf(next);
    last.peer!.ring.state.successors = peers.slice(1, 9).map(refOf);
    expect(stepsTo(sim, first, next), 'of some 200').to.be.below(100);
    expectOneRing(sim);
  });

  it('stay separate without automatic merging, and merge on an explicit call', () => {
    for (const fanOut of [0, 2]) {
      const sim = ring(24, 4, { isAutomatic: false, fanOut });
      const groups = cut(sim, 2);
      sim.run(LONG_CUT_MS);
      sim.heal();
      sim.run(30_000);
      expectRingEach(sim, groups);
      const [one, other] = groups.map(group => sim.hosts.get(group[0]!)!);
      sim.merge(one!, refOf(other!));
      expectOneRing(sim);
    }
  });

  it('merge after peers have joined and crashed during the partition', () => {
    const sim = ring(20, 5);
    cut(sim, 2);
    for (let i = 0; i < 4; i++) {
      sim.run(5_000);
      sim.addPeer();
      sim.crash(sim.random.pick(sim.members));
    }
    sim.run(LONG_CUT_MS);
    sim.heal();
    expectOneRing(sim);
  });
});

/**
 * Goal: a ring that winds around the circle twice looks right to every peer of it. Method: such a
 * ring is made by hand out of a perfect one (each peer follows the next but one; an odd number of
 * them makes that one cycle), and left alone.
 */
describe('a ring that winds around the circle twice', () => {
  for (const seed of seedsTo(3)) {
    it(`is repaired to wind around it once (seed ${seed})`, () => {
      const sim = ring(21, seed);
      const sorted = sim.members.sort((a, b) => refOf(a).position - refOf(b).position);
      const at = (i: number) => refOf(sorted[(i + 2 * sorted.length) % sorted.length]!);
      sorted.forEach((host, i) => {
        const { state } = host.peer!.ring;
        state.succ = at(i + 2);
        state.successors = [2, 4, 6, 8, 10, 12].map(step => at(i + step));
        state.pred = at(i - 2);
        state.chain = [at(i - 2), at(i - 4)];
        state.unfollowAll();
        state.follow(at(i - 2), sim.nowMs);
      });
      expect(circle(sim, sorted[0]!.id)).to.have.length(21);
      expect(ringFaults(sim)).to.have.length.above(0);
      const faults = () => [...overlayFaults(sim), ...fingerFaults(sim)];
      untilRight(sim, faults, { withinMs: 300_000, everyMs: 500 }); // The ring is patrolled slowly.
    });
  }
});

describe('a peer that is suspected wrongly', () => {
  for (const seed of seedsTo(5)) {
    it(`causes no overlapping ranges, and the ring heals (seed ${seed})`, () => {
      const sim = ring(16, seed);
      let most = 0;
      sim.onStep.push(() => (most = Math.max(most, overlaps(sim).length)));
      for (let i = 0; i < 6; i++) {
        const host = sim.random.pick(sim.members);
        const { succ, pred } = host.peer!.ring.state;
        sim.suspect(host, sim.random.pick([succ.peer, pred.peer]), 2_000);
        sim.run(3_000);
        settle(sim);
      }
      expect(most, 'peers that claim where another stands').to.equal(0);
    });
  }
});

describe('links that work in one direction only', () => {
  for (const seed of seedsTo(5)) {
    it(`cause no overlapping ranges, and the ring heals once they work again (seed ${seed})`, () => {
      // Every second seed has no relays, so that a branch forms.
      // The degree decides the positions, for which the tests count their steps.
      const sim = addPeers(
        overlay({ seed, degree: 4, config: { hasRelays: seed % 2 === 0 } }),
        16,
        100,
      );
      settle(sim);
      let most = 0;
      sim.onStep.push(() => (most = Math.max(most, overlaps(sim).length)));
      for (let i = 0; i < 4; i++) {
        const host = sim.random.pick(sim.members);
        const { succ, pred } = host.peer!.ring.state;
        const other = sim.random.pick([succ.peer, pred.peer]);
        const [from, to] = i % 2 === 0 ? [host.id, other] : [other, host.id];
        sim.block(from, to);
        sim.run(25_000); // Longer than the link lasts.
        sim.unblock(from, to);
        settle(sim);
      }
      expect(most, 'peers that claim where another stands').to.equal(0);
    });
  }
});
