import { expect } from 'chai';
import { ringFaults } from '../../../scripts/lab/simulation/checks.ts';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/index.ts';
import { isLong, long, sample, seedsTo } from '../../support/scale.ts';
import {
  addPeers,
  anyone,
  AUTO,
  bytes,
  expectAll,
  fill,
  get,
  grow,
  put,
  settle,
  SLOT_COUNT,
} from './helpers.ts';

/** Between tabs of one machine. */
const NEAR = { type: 'uniform', minMs: 0.5, maxMs: 2 } as const;
const SLOW = { type: 'uniform', minMs: 100, maxMs: 800 } as const;

/**
 * Goal: peers that come back before anybody has noticed that they were gone, networks so slow that
 * answers come after the question was given up, and everybody going at once. Each of these once
 * left a ring that never became perfect.
 */
describe('a ring with restarts or a slow network (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(8)) {
    it(`readmits peers that restart at once (seed ${seed})`, () => {
      const sim = grow(6, { seed });
      const expected = fill(sim, 10);
      for (let i = 0; i < 4; i++) {
        sim.restart(anyone(sim));
        sim.run(sim.random.pick([0, 5, 50, 300, 1_500, 3_000]));
        if (i % 2 === 1) settle(sim);
      }
      settle(sim);
      expectAll(sim, expected);
    });
  }

  for (const seed of seedsTo(5)) {
    it(`readmits a peer before its earlier run is suspected (seed ${seed})`, () => {
      const sim = grow(8, { seed, network: { latency: NEAR } });
      const host = anyone(sim);
      sim.crash(host);
      sim.run(200);
      sim.restart(host);
      // By silence alone it takes the others some 1.5 s to find out.
      expect(sim.runUntil(() => sim.members.includes(host), 800)).to.equal(true);
      settle(sim);
    });
  }

  for (const seed of sample([1, 81, 115, 121, 200])) {
    const test = seed === 1 ? it : long(it);

    test(`readmits three tabs within two seconds when they are killed in turn (seed ${seed})`, () => {
      const sim = grow(8, { seed, network: { latency: NEAR } });
      const tabs = sim.random.sample(sim.members, 3);
      const isBack = new Set<SimulatedPeer>();
      sim.onEvent.push((host, { type }) => type === 'ring.joined' && isBack.add(host));
      tabs.forEach((host, i) => {
        sim.after(1 + i * 250 + sim.random.between(0, 80), () => {
          sim.crash(host);
          sim.after(sim.random.between(20, 150), () => {
            sim.releaseLock(host);
            sim.after(sim.random.between(30, 400), () => sim.restart(host));
          });
        });
      });
      // The last one is restarted after 1.1 s at the latest.
      expect(sim.runUntil(() => tabs.every(host => isBack.has(host)), 2_000)).to.equal(true);
      settle(sim);
    });
  }

  for (const count of [1, 2, 4]) {
    it(`lets a reloaded tab read its own unsettled write at once (${count} tabs)`, () => {
      const sim = grow(count, { seed: 1, network: { latency: NEAR } });
      const host = anyone(sim);
      put(sim, host, 'form', 'saved');
      expect(host.peer?.transactions?.leftovers(), 'not settled yet').to.not.deep.equal([]);
      sim.close(host);
      sim.restart(host);
      expect(sim.runUntil(() => sim.members.includes(host), 3_000)).to.equal(true);
      const sinceMs = sim.nowMs;
      expect(get(sim, host, 'form')).to.equal('saved');
      // Locks whose manager may be at work still are left to it for four seconds.
      expect(sim.nowMs - sinceMs).to.be.below(800);
    });
  }

  for (const goes of ['close', 'crash'] as const) {
    it(`shrinks to its founder when the only joiner ends during the join (${goes})`, () => {
      const sim = new Simulation({ seed: 1, slotCount: 128, network: { latency: NEAR } });
      const founder = sim.addPeer(AUTO);
      sim.run(1_500);
      const joiner = sim.addPeer(AUTO);
      const isGiven = () => founder.peer?.ring.state.pred.peer === joiner.id;
      expect(sim.runUntil(isGiven, 5_000)).to.equal(true);
      expect(founder.peer?.ring.state.isAlone, 'has not heard from it').to.equal(true);
      sim[goes](joiner);
      // Half of the circle would stay the joiner's, and nobody would be let in, for ever.
      settle(sim, 8_000);
      sim.restart(joiner);
      expect(sim.runUntil(() => sim.memberCount === 2, 3_000)).to.equal(true);
    });
  }

  for (const seed of seedsTo(3)) {
    it(`serves all values at once when only one tab of a browser is left (seed ${seed})`, () => {
      const sim = grow(9, { seed, network: { latency: NEAR }, hasCodec: isLong });
      const expected = fill(sim, 40);
      const last = closeAllButOne(sim);
      const sinceMs = sim.nowMs;
      for (const [key, value] of expected) expect(get(sim, last, key), key).to.equal(value);
      expect(sim.nowMs - sinceMs).to.be.below(2_000);
    });
  }

  for (const seed of seedsTo(5)) {
    it(`forms although latency is close to its timeouts (seed ${seed})`, () => {
      const sim = new Simulation({ seed, slotCount: SLOT_COUNT, network: { latency: SLOW } });
      addPeers(sim, 6, 50);
      settle(sim, 60_000);
    });

    it(`loses no data when eight of nine peers crash at once and return (seed ${seed})`, () => {
      const sim = grow(9, { seed, hasCodec: isLong });
      const expected = fill(sim, 10);
      const [last, ...others] = sim.members;
      for (const host of others) sim.crash(host);
      sim.run(15_000);
      expect(sim.members).to.deep.equal([last]);
      expect(ringFaults(sim)).to.deep.equal([]);
      for (const host of sim.random.sample(others, others.length)) {
        sim.restart(host);
        sim.run(sim.random.between(0, 1_000));
      }
      settle(sim);
      expectAll(sim, expected);
    });

    it(`replaces a successor that answers pings but no ring messages (seed ${seed})`, () => {
      let mute: SimulatedPeer | null = null;
      const sim = grow(6, {
        seed,
        tamper: (host, _, message) =>
          host === mute && message.type.startsWith('ring.') ? null : message,
      });
      const host = anyone(sim);
      const succ = (): string => host.peer!.ring.state.succ.peer;
      mute = sim.hosts.get(host.peer!.ring.state.succ.peer)!;
      expect(sim.runUntil(() => succ() !== mute!.id, 15_000)).to.equal(true);
      mute = null;
      settle(sim);
    });

    it(`admits a new peer whose first contacts all crash (seed ${seed})`, () => {
      const sim = grow(8, { seed });
      const newcomer = sim.addPeer(AUTO);
      const contacts = [...newcomer.peer!.links.openLinks.keys()];
      expect(contacts).to.have.length.above(0);
      for (const id of contacts) sim.crash(sim.hosts.get(id)!);
      // Their silence is noticed after a few seconds; to ask them a dozen times takes twenty.
      expect(sim.runUntil(() => sim.members.includes(newcomer), 12_000)).to.equal(true);
    });

    it(`lets a returning peer leave at once if its cells have long had other owners (seed ${seed})`, () => {
      const sim = grow(8, { seed, degree: 3 });
      fill(sim, 10);
      const host = anyone(sim);
      sim.crash(host);
      settle(sim);
      for (const other of sim.random.sample(sim.members, 3)) {
        sim.leave(other);
        settle(sim);
      }
      const ends: boolean[] = [];
      sim.onEvent.push((who, event) => {
        if (who === host && event.type === 'replica.drained') ends.push(event.isComplete);
      });
      sim.restart(host);
      sim.runUntil(() => sim.members.includes(host), 10_000);
      sim.leave(host);
      sim.runUntil(() => ends.length > 0, 5_000);
      expect(ends, 'nothing is left with it').to.deep.equal([true]);
    });

    it(`completes the handover of an adopted peer quickly, despite dead links to its earlier run (seed ${seed})`, () => {
      const sim = grow(8, { seed, hasCodec: isLong });
      const host = anyone(sim);
      const clients = sim.members.filter(other => other !== host);
      let isBusy = true;
      const write = (client: SimulatedPeer): void => {
        if (!isBusy) return;
        const key = `key-${sim.random.below(200)}`;
        sim.call(client, { type: 'put', key, value: bytes('written') }, () => {
          sim.after(1, () => write(client));
        });
      };
      for (let i = 0; i < 50; i++) write(clients[i % clients.length]!);
      sim.run(1_000);
      isBusy = false;
      sim.run(40);
      sim.crash(host);
      sim.run(100);
      sim.adopt(host);
      // Answers that went over links of its former run were lost for up to five seconds, each time.
      expect(sim.runUntil(() => !host.peer, 4_000)).to.equal(true);
    });
  }
});

/**
 * Eight of nine tabs of one browser end at random moments, mostly several in a row. Who is left knows at
 * once by their locks, and some tab takes up what each of them ran, until that one ends as well. Returns
 * the peer of the last tab, at the moment when it is the last.
 */
function closeAllButOne(sim: Simulation): SimulatedPeer {
  const [last, ...others] = sim.random.sample(sim.members, 9) as [SimulatedPeer];
  const tabs = [last, ...others].map(host => [host]);
  const takeUp = (host: SimulatedPeer): void => {
    sim.random.pick(tabs).push(host);
    sim.restart(host);
  };
  const close = (tab: SimulatedPeer[]): void => {
    tabs.splice(tabs.indexOf(tab), 1);
    for (const host of tab) sim.crash(host);
    sim.after(20, () => {
      for (const host of tab) sim.releaseLock(host);
    });
    for (const host of tab) sim.after(sim.random.between(60, 120), () => takeUp(host));
  };
  let endMs = 0;
  for (const tab of tabs.slice(1)) {
    const inMs = sim.random.between(0, 3_000);
    endMs = Math.max(endMs, inMs);
    sim.after(inMs, () => close(tab));
  }
  sim.run(endMs);
  return last;
}
