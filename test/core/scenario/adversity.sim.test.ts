import { expect } from 'chai';
import { toId } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { OverlapCounter } from '../../../scripts/lab/simulation/checks.ts';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/index.ts';
import { isLong, long, sample, seedsTo } from '../../support/scale.ts';
import { anyone, bytes, expectAll, fill, growSpread, put, settle, SLOT_COUNT } from './helpers.ts';

function hostOf(sim: Simulation, peer: PeerId): SimulatedPeer {
  return sim.hosts.get(peer)!;
}

/** A peer and the one that follows it. */
function neighbours(sim: Simulation): [SimulatedPeer, SimulatedPeer] {
  const first = anyone(sim);
  return [first, hostOf(sim, first.peer!.ring.state.succ.peer)];
}

/**
 * Goal: no moment of a join or leave is a bad one to crash at. Method: the same run again and
 * again, each time with the crash some steps later, until the ring is settled before it comes.
 */
function crashAtEveryStep(kind: 'join' | 'leave', who: 'mover' | 'pred' | 'succ'): void {
  const run = (at: number, victim: PeerId | null) => {
    const sim = growSpread(4, { seed: 3, hasCodec: false });
    const expected = fill(sim, 3);
    const mover = kind === 'join' ? sim.addPeer() : anyone(sim);
    if (kind === 'leave' && victim !== null) sim.leave(mover);
    let steps = 0;
    let didCrash = false;
    sim.onStep.push(() => {
      if (++steps !== at || victim === null) return;
      didCrash = true;
      sim.after(0, () => sim.crash(hostOf(sim, victim)));
      // One of four that leaves and one that crashed: what both had is in no majority without one.
      if (kind === 'leave') sim.after(8_000, () => sim.restart(hostOf(sim, victim)));
    });
    settle(sim);
    sim.onStep.length = 0;
    if (didCrash) settle(sim); // The crash came with the last step of all.
    expectAll(sim, expected);
    return { mover, didCrash };
  };
  const { mover } = run(0, null); // To learn who the neighbours are.
  const { pred, succ } = mover.peer!.ring.state;
  const stride = (kind === 'join' ? 29 : 11) * (isLong ? 1 : 2);
  let crashCount = 0;
  const victim = { mover: mover.id, pred: pred.peer, succ: succ.peer }[who];
  for (let at = 1; run(at, victim).didCrash; at += stride) crashCount += 1;
  expect(crashCount, 'moments that were tried').to.be.at.least(4);
}

describe('a ring under faults (simulated)', function () {
  this.timeout(120_000);

  for (const who of ['mover', 'pred', 'succ'] as const) {
    // `join-table.sim.test.ts` crashes the neighbours of a joiner in C9 and C10.
    const ofJoin = who === 'mover' ? it : long(it);

    ofJoin(`heals when the ${who} crashes at different steps of a join`, () =>
      crashAtEveryStep('join', who),
    );
    it(`heals when the ${who} crashes at different steps of a leave`, () =>
      crashAtEveryStep('leave', who));
  }

  it('sends fewer than 150 messages a second for each peer while it is split in halves', () => {
    const sim = growSpread(8, { seed: 1, slotCount: 1_024, hasCodec: false });
    const ids = sim.livePeers.map(({ id }) => id);
    sim.partition([ids.slice(0, 4), ids.slice(4)]);
    sim.run(5_000);
    let messageCount = 0;
    sim.onSend.push(() => (messageCount += 1));
    sim.run(10_000);
    // Eight hundred, when slots were tried one by one and what was meant for the others went round.
    expect(messageCount / ids.length / 10, 'messages a second and peer').to.be.below(150);
    sim.heal();
    settle(sim);
  });

  // `membership.sim.test.ts` admits 15 peers at once, and a test below keeps every value while five join.
  long(it)('grows to forty peers at once without overlapping ranges or lost data', () => {
    const sim = new Simulation({ seed: 1, slotCount: SLOT_COUNT });
    const overlaps = new OverlapCounter(sim);
    sim.addPeer();
    sim.run(500);
    const expected = fill(sim, 15);
    for (let i = 0; i < 39; i++) sim.addPeer();
    settle(sim);
    expect(overlaps.count).to.equal(0);
    expectAll(sim, expected);
  });

  it('gives different positions to two peers that request the same one', () => {
    const sim = growSpread(4, { seed: 2 });
    const { pred, self } = anyone(sim).peer!.ring.state;
    const position = toId(self.position - 1_000);
    expect(position).to.not.equal(pred.position);
    const twins = [sim.addPeer({ position }), sim.addPeer({ position })];
    settle(sim);
    const places = twins.map(twin => twin.peer!.ring.state.self.position);
    expect(new Set(places).size).to.equal(2);
    expect(places).to.include(position);
  });

  for (const seed of seedsTo(4)) {
    it(`closes the gap when two neighbours crash at once (seed ${seed})`, () => {
      const sim = growSpread(8, { seed });
      for (const host of neighbours(sim)) sim.crash(host);
      settle(sim);
      expect(sim.members).to.have.length(6);
    });

    it(`loses nothing when two neighbours leave at once (seed ${seed})`, () => {
      const sim = growSpread(8, { seed });
      const expected = fill(sim, 10);
      for (const host of neighbours(sim)) sim.leave(host);
      expect(sim.runUntil(() => sim.livePeers.length === 6, 20_000)).to.equal(true);
      settle(sim);
      expectAll(sim, expected);
    });
  }

  for (const count of [2, 3, 5]) {
    it(`refuses writes when all but one of ${count} peers crash, and recovers when they return`, () => {
      const sim = growSpread(count, { seed: count });
      const expected = fill(sim, 10);
      const last = anyone(sim);
      const others = sim.livePeers.filter(host => host !== last);
      for (const host of others) sim.crash(host);
      sim.run(10_000);
      const refused = sim.await(last, { type: 'put', key: 'key', value: bytes('alone') }, 2_000);
      expect(['noMajority', 'unknown']).to.include(refused.type);
      const key = [...expected.keys()][0] ?? '';
      const old = sim.await(last, { type: 'get', key, isLocal: true }, 2_000);
      expect(old.type, 'a local read needs no majority').to.be.oneOf(['value', 'noMajority']);
      for (const host of others) sim.restart(host);
      settle(sim);
      expectAll(sim, expected);
      put(sim, last, 'key', 'written together');
    });
  }

  for (const degree of sample([2, 7, 3, 5, 6, 8])) {
    it(`keeps every value while peers join and leave, at degree ${degree}`, () => {
      const sim = new Simulation({ seed: degree, degree, slotCount: SLOT_COUNT });
      sim.addPeer();
      sim.run(500);
      const expected = fill(sim, 10);
      for (let i = 0; i < 5; i++) sim.addPeer();
      settle(sim);
      expectAll(sim, expected);
      sim.leave(anyone(sim));
      expect(sim.runUntil(() => sim.livePeers.length === 5, 20_000)).to.equal(true);
      settle(sim);
      expectAll(sim, expected);
    });
  }

  it('transfers a slot in several portions, including concurrent writes', () => {
    const sim = growSpread(2, { seed: 4, hasCodec: false, slotCount: 1 });
    const expected = new Map<string, string>();
    for (let i = 0; i < 24; i++) expected.set(`big-${i}`, `${i}`.padEnd(60_000, '.'));
    for (const [key, value] of expected) put(sim, anyone(sim), key, value);
    let portions = 0;
    sim.onSend.push((_, message) => {
      if (message.type !== 'route.answer' || message.payload.type !== 'replica.pullOk') return;
      if (message.payload.different.some(({ next }) => next !== null)) portions += 1;
    });
    for (const key of ['big-0', 'big-7']) {
      sim.addPeer();
      sim.run(60);
      put(sim, anyone(sim), key, 'changed on the way');
      expected.set(key, 'changed on the way');
    }
    settle(sim);
    expect(portions, 'portions before the last').to.be.above(0);
    expectAll(sim, expected);
  });
});
