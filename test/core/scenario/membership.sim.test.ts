import { expect } from 'chai';
import { distance, SPACE, type Id } from '../../../src/core/kernel/identifier.ts';
import { OverlapCounter } from '../../../scripts/lab/simulation/checks.ts';
import { cellFaults } from '../../../scripts/lab/simulation/replica-checks.ts';
import { LAN } from '../../../src/simulation/world/network.ts';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/index.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';
import { anyone, expectAll, fill, get, growSpread, put, settle, SLOT_COUNT } from './helpers.ts';

/**
 * Goal: whatever peers do — join at once, leave, close, crash, sleep, come back — the ring becomes
 * perfect again and no value is lost. Method: whole peers, simulated.
 */
describe('a ring whose membership changes (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(12)) {
    it(`admits 15 peers at once without overlapping ranges (seed ${seed})`, () => {
      const sim = new Simulation({ seed, slotCount: SLOT_COUNT, hasCodec: isLong });
      const overlaps = new OverlapCounter(sim);
      sim.addPeer();
      sim.run(100);
      for (let i = 0; i < 15; i++) sim.addPeer();
      settle(sim);
      expect(overlaps.count).to.equal(0);
      expect(sim.members).to.have.length(16);
    });

    it(`heals and keeps its data when peers crash during joins (seed ${seed})`, () => {
      const sim = growSpread(10, { seed, hasCodec: isLong });
      const expected = fill(sim, 12);
      for (let round = 0; round < 4; round++) {
        sim.addPeer();
        sim.run(sim.random.between(0, 120)); // Somewhere in the middle of the join.
        sim.crash(sim.random.pick(sim.livePeers));
        settle(sim);
      }
      expectAll(sim, expected);
    });

    it(`readmits a paused peer, which then reads the latest value (seed ${seed})`, () => {
      const sim = growSpread(8, { seed });
      const expected = fill(sim, 10);
      const sleeper = anyone(sim);
      sim.pause(sleeper, 4_000);
      sim.run(2_500);
      const [key] = expected.keys();
      const awake = sim.members.filter(host => host !== sleeper);
      put(sim, sim.random.pick(awake), key as string, 'written while one slept');
      expected.set(key as string, 'written while one slept');
      sim.run(2_000);
      settle(sim);
      expect(sim.members).to.have.length(8);
      expectAll(sim, expected);
      expect(get(sim, sleeper, key as string)).to.equal('written while one slept');
    });
  }

  for (const seed of seedsTo(4)) {
    it(`keeps every value when all peers but one leave in turn (seed ${seed})`, () => {
      const sim = growSpread(9, { seed });
      const expected = fill(sim, 20);
      while (sim.members.length > 1) {
        const count = sim.members.length;
        sim.leave(anyone(sim));
        const isGone = () => sim.livePeers.length === count - 1;
        expect(sim.runUntil(isGone, 10_000), 'the leaver is gone').to.equal(true);
        settle(sim);
      }
      expectAll(sim, expected);
    });

    it(`hands all data to the last peer when all leave at once (seed ${seed})`, () => {
      const sim = growSpread(2 + 2 * seed, { seed });
      const expected = fill(sim, 20);
      if (seed % 2 === 0) sim.setSlowness(10);
      const hosts = [...sim.members];
      const gone: { host: SimulatedPeer; isComplete: boolean }[] = [];
      sim.onEvent.push((host, event) => {
        if (event.type === 'replica.drained') gone.push({ host, isComplete: event.isComplete });
      });
      for (const host of hosts) sim.leave(host);
      expect(
        sim.runUntil(() => gone.length === hosts.length, 10_000),
        'all have gone',
      ).to.equal(true);
      const last = gone.pop()!;
      expect(last.isComplete, 'the last has nobody to hand over to').to.equal(false);
      for (const { host, isComplete } of gone) expect(isComplete, host.id).to.equal(true);
      sim.setSlowness(1);
      sim.restart(last.host);
      settle(sim);
      expectAll(sim, expected);
    });

    it(`keeps every value while tabs are closed one by one, to the last (seed ${seed})`, () => {
      const sim = growSpread(9, { seed, hasCodec: isLong });
      const expected = fill(sim, 20);
      while (sim.members.length > 1) {
        const closed = anyone(sim);
        sim.close(closed);
        sim.run(sim.random.between(20, 500)); // Another tab of the profile takes its peer up.
        sim.adopt(closed);
        expect(
          sim.runUntil(() => closed.peer === null, 30_000),
          'handed over',
        ).to.equal(true);
        settle(sim);
      }
      expectAll(sim, expected);
    });

    it(`has every value after all tabs have crashed and restarted (seed ${seed})`, () => {
      const sim = growSpread(6, { seed });
      const expected = fill(sim, 20);
      const hosts = [...sim.hosts.values()];
      for (const host of hosts) sim.crash(host);
      for (const host of sim.random.sample(hosts, hosts.length)) {
        sim.restart(host);
        sim.run(50);
      }
      settle(sim);
      sim.run(20_000); // Stores that differ are compared in the background.
      expectAll(sim, expected);
    });

    it(`resolves the id of every peer to its current position (seed ${seed})`, () => {
      const sim = growSpread(12, { seed });
      sim.run(2_000);
      for (const host of sim.members) {
        const result = sim.await(anyone(sim), { type: 'resolve', peer: host.id });
        if (result.type !== 'resolved') throw new Error(result.type);
        expect(result.ref).to.deep.equal(host.peer?.ring.state.self);
      }
    });
  }

  it('hands cells to new peers that could not learn their views when they joined', () => {
    // Each third of the ring has one owner. Newcomers on both sides of it hear of no views, and the last
    // of them, who is responsible for all of that third, knows nobody but them to ask.
    let isDeaf = false;
    const sim = new Simulation({
      seed: 1,
      degree: 3,
      slotCount: 8,
      tamper: (_, __, message) =>
        isDeaf && message.type === 'route.answer' && message.payload.type === 'view.askOk'
          ? null
          : message,
    });
    const third = SPACE / 3;
    // Behind the last cell of each third, and before the first of the next one.
    const places = [1, 2, 3].map(i => (i * third + third / 16) % SPACE);
    const joinBefore = (distance: number): void => {
      for (const place of places) sim.addPeer({ position: (place - distance) as Id });
      sim.run(5_000);
    };
    joinBefore(0);
    settle(sim);
    const expected = fill(sim, 20);
    isDeaf = true;
    for (const distance of [-1, 1, 2]) joinBefore(distance);
    isDeaf = false;
    expect(cellFaults(sim), 'they do not have it').to.not.deep.equal([]);
    settle(sim, 60_000);
    expectAll(sim, expected);
  });

  it('halves ranges, so that none is much wider than twice the mean', () => {
    for (const count of isLong ? [2, 4, 8, 16, 32] : [2, 4, 8, 16]) {
      const sim = growSpread(count, { seed: count, hasCodec: isLong });
      const widths = sim.members.map(host => {
        const state = host.peer?.ring.state;
        return state ? distance(state.pred.position, state.self.position) || SPACE : 0;
      });
      expect(Math.max(...widths) / (SPACE / count), `${count} peers`).to.be.below(2.2);
    }
  });

  // `routing.sim.test.ts` counts the hops of bare rings.
  long(it)('looks up in a logarithmic number of hops', () => {
    const sim = growSpread(64, { seed: 3, hasCodec: false, network: LAN });
    sim.run(10_000);
    const hops: number[] = [];
    for (let i = 0; i < 300; i++) {
      const key = Math.floor(sim.random.next() * SPACE) as never;
      const result = sim.await(anyone(sim), { type: 'lookup', key });
      if (result.type === 'found') hops.push(result.hops);
    }
    expect(hops).to.have.length(300);
    const mean = hops.reduce((sum, next) => sum + next, 0) / hops.length;
    expect(mean).to.be.below(Math.log2(64) / 1.5);
    expect(Math.max(...hops)).to.be.at.most(8);
  });

  // `overlay-run.sim.test.ts` repeats a run with faults.
  long(it)('produces the same trace for the same seed', () => {
    const run = () => {
      const sim = growSpread(8, { seed: 42 });
      fill(sim, 5);
      sim.crash(anyone(sim));
      settle(sim);
      return [sim.traceHash, sim.eventCount, sim.nowMs];
    };
    expect(run()).to.deep.equal(run());
  });
});
