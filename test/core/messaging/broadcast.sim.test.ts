import { expect } from 'chai';
import { inClosedOpen, toId } from '../../../src/core/kernel/identifier.ts';
import type { BroadcastDelegate } from '../../../src/core/messaging/broadcast-message.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import {
  Simulation,
  type PeerResult,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import { addPeers, anyone, bytes } from '../scenario/helpers.ts';
import { isLong, sample, seedsTo } from '../../support/scale.ts';
import { begin, countSent, grow, growBranched, Received } from './helpers.ts';

const OP = { type: 'broadcast', payload: bytes('to all') } as const;

function spread(result: PeerResult | null): Extract<PeerResult, { type: 'spread' }> {
  if (result?.type !== 'spread') throw new Error(`a broadcast ended as ${result?.type}`);
  return result;
}

/**
 * Goal: every peer is reached exactly once, with one message, in logarithmic depth; branches are
 * reached, too; when peers crash, all that stay are still reached, at most once, and what is not is
 * told. Method: whole peers, simulated.
 */
describe('broadcast (simulated)', function () {
  this.timeout(120_000);

  for (const count of [1, 2, 3, 17, 64]) {
    it(`reaches ${count} peers with one message each, in logarithmic depth`, () => {
      const sim = grow(count, {
        seed: count,
        config: { hasReplicas: false },
        hasCodec: isLong || count < 64,
      });
      sim.run(20_000);
      for (const origin of sim.random.sample(sim.members, Math.min(count, 4))) {
        const received = new Received(sim);
        const counts = countSent(sim);
        const result = spread(sim.await(origin, OP));
        expect(result).to.deep.equal({ type: 'spread', reached: count - 1, unreached: [] });
        const others = sim.members.filter(host => host !== origin).map(({ id }) => id);
        expect(received.broadcasts.map(({ by }) => by)).to.have.members(others);
        expect(counts.get('broadcast.delegate') ?? 0).to.equal(count - 1);
        expect(counts.get('broadcast.done') ?? 0).to.equal(count - 1);
        const depth = Math.max(0, ...received.broadcasts.map(({ hops }) => hops));
        expect(depth).to.be.at.most(Math.ceil(Math.log(count) / Math.log(4)) + 1);
        for (const { from, text } of received.broadcasts) {
          expect([from.peer, text]).to.deep.equal([origin.id, 'to all']);
        }
      }
    });
  }

  let branchCount = 0;
  const branched = [
    ...seedsTo(4).map(seed => ({ seed, share: 0.1 })),
    // Fingers stand in branches whose roots are far on.
    ...sample([6, 7, 8, 11, 15, 24, 25]).map(seed => ({ seed, share: 0.3 })),
  ];
  for (const { seed, share } of branched) {
    it(`reaches branches where ${share} of the links cannot open (seed ${seed})`, () => {
      const sim = growBranched({ seed }, share);
      for (const { peer } of sim.members) branchCount += peer!.ring.state.branches.length;
      for (const origin of sim.random.sample(sim.members, 3)) {
        const received = new Received(sim);
        const counts = countSent(sim);
        const { reached, unreached } = spread(sim.await(origin, OP));
        const others = sim.members.filter(host => host !== origin);
        expect(reached).to.equal(others.length);
        expect(others.length, 'members of the ring').to.be.above(15);
        expect(received.broadcasts.map(({ by }) => by)).to.have.members(others.map(({ id }) => id));
        expect(unreached).to.deep.equal([]);
        expect(counts.get('broadcast.delegate') ?? 0).to.be.below(2 * others.length);
      }
    });
  }

  it('has met branches in the tests above', () => {
    expect(branchCount, 'branches: too mild a test').to.be.above(0);
  });

  for (const seed of seedsTo(6)) {
    it(`reaches each surviving peer once while peers crash (seed ${seed})`, () => {
      const sim = grow(32, { seed, hasCodec: isLong });
      sim.run(10_000);
      const received = new Received(sim);
      const origin = anyone(sim);
      const call = begin(sim, origin, OP);
      const victims = sim.random.sample(
        sim.members.filter(host => host !== origin),
        4,
      );
      // The first is gone before anything can arrive, the others somewhere in the middle.
      victims.forEach((victim, i) => {
        sim.after(sim.random.between(0, 15 * i), () => sim.crash(victim));
      });
      const isInTime = sim.runUntil(() => call.result !== null, 7_000);
      expect(isInTime, 'no suspicion was waited out to the deadline').to.equal(true);
      const { reached, unreached } = spread(call.result);
      const staying = sim.members.filter(host => host !== origin).map(({ id }) => id);
      const told = received.broadcasts.map(({ by }) => by);
      expect(staying).to.have.length(27);
      for (const id of staying) expect(told, id).to.include(id);
      expect(new Set(told).size, 'nobody was told twice').to.equal(told.length);
      expect(reached).to.be.within(27, 31);
      expect(unreached).to.deep.equal([]);
      const passedOn = sim.members.map(({ peer }) => peer!.counters.get('broadcast.passedOn') ?? 0);
      expect(Math.max(...passedOn), 'nothing was passed on: too mild a test').to.be.above(0);
    });

    it(`reports the intervals that it could not reach before the deadline (seed ${seed})`, () => {
      const sim = grow(24, { seed, config: { hasReplicas: isLong } });
      sim.run(10_000);
      const received = new Received(sim);
      const origin = anyone(sim);
      // They sleep for longer than the broadcast may take, and nobody notices in time.
      const sleepers = sim.random.sample(
        sim.members.filter(host => host !== origin),
        3,
      );
      for (const sleeper of sleepers) sim.pause(sleeper, 5_000);
      const { unreached } = spread(sim.await(origin, OP, 900));
      const told = new Set(received.broadcasts.map(({ by }) => by));
      for (const host of sim.members) {
        if (host === origin || told.has(host.id)) continue;
        const { position } = host.peer!.ring.state.self;
        const isReported = unreached.some(({ from, to }) => inClosedOpen(position, from, to));
        expect(isReported, `${host.id} was not told, and is reported`).to.equal(true);
      }
      expect(unreached.length).to.be.above(0);
    });
  }

  it('completes without a timeout when an idle link closes just as it is needed', () => {
    const calls: { readonly sinceMs: number; result: PeerResult | null; endMs: number }[] = [];
    const sim = new Simulation({
      seed: 1,
      hasCodec: false,
      config: {
        hasReplicas: false,
        linkKeeper: { idleMs: 3_000, tickMs: 1_000, linkCountMin: 4, questionCountMax: 4 },
      },
      tamper: (host, to, message) => {
        const isKnown = host.peer?.ring.state.successors.some(({ peer }) => peer === to);
        if (message.type === 'linkKeeper.idleOk' && isKnown) {
          sim.after(0, () => {
            const call = { sinceMs: sim.nowMs, result: null as PeerResult | null, endMs: Infinity };
            calls.push(call);
            sim.call(host, OP, result => Object.assign(call, { result, endMs: sim.nowMs }));
          });
        }
        return message;
      },
    });
    addPeers(sim, 48);
    sim.run(30_000);
    expect(calls.length, 'links closed when they were needed').to.be.above(3);
    for (const { result, sinceMs, endMs } of calls) {
      expect(spread(result)).to.deep.include({ reached: 47, unreached: [] });
      expect(endMs - sinceMs).to.be.below(2_000);
    }
  });

  it('is delivered once to a paused peer whose part was reassigned', () => {
    const sim = grow(24, { seed: 7, config: { hasReplicas: isLong } });
    sim.run(10_000);
    const received = new Received(sim);
    const origin = anyone(sim);
    const sleepers = sim.random.sample(
      sim.members.filter(host => host !== origin),
      4,
    );
    for (const sleeper of sleepers) sim.pause(sleeper, 3_000);
    const call = begin(sim, origin, OP);
    sim.run(15_000);
    expect(spread(call.result).unreached).to.deep.equal([]);
    const told = received.broadcasts.map(({ by }) => by);
    expect(told).to.have.members(sim.members.filter(host => host !== origin).map(({ id }) => id));
  });

  it('refuses calls above the job limit, and frees finished jobs', () => {
    const limited: SimulationOptions = {
      seed: 8,
      config: { messaging: { broadcast: { jobCountMax: 6 } } },
    };
    const sim = grow(12, limited);
    sim.run(10_000);
    const origin = anyone(sim);
    const calls = Array.from({ length: 8 }, () => begin(sim, origin, OP, 2_000));
    const refused = calls.filter(({ result }) => result?.type === 'mailFailed');
    expect(refused).to.have.length(2);
    sim.run(3_000);
    for (const { result } of calls) expect(result).to.not.equal(null);
    for (const host of sim.members) expect(host.peer!.messaging.broadcast.jobCount).to.equal(0);
  });

  it('evicts finished jobs at the job limit instead of refusing new ones', () => {
    const sim = grow(3, { seed: 10, config: { messaging: { broadcast: { jobCountMax: 4 } } } });
    sim.run(5_000);
    const [origin, host] = sim.members as [SimulatedPeer, SimulatedPeer];
    const from = origin.id;
    const { position } = host.peer!.ring.state.self;
    // As they come where two peers have no link: a report may be asked for again.
    for (let task = 1; task <= 20; task++) {
      const payload: BroadcastDelegate = {
        type: 'broadcast.delegate',
        origin: origin.peer!.ring.state.self,
        number: task,
        task,
        at: position,
        lo: null,
        hi: toId(position + 1), // Nobody else is in it.
        withinMs: 60_000,
        hops: 1,
        isAgain: false,
        payload: OP.payload,
      };
      const way = { key: position, request: task, root: null, ideal: null, only: host.id };
      const walk = { trail: [from], incarnation: 1 };
      const message: PeerMessage = { type: 'route.forward', ...way, ...walk, payload };
      host.peer!.step({ type: 'plainMessage', from, message });
    }
    expect(host.peer!.messaging.broadcast.jobCount).to.equal(4);
    expect(host.peer!.counters.get('broadcast.refused') ?? 0).to.equal(0);
  });

  it('counts a report for an unknown task as unexpected', () => {
    const sim = grow(3, { seed: 9 });
    const host = anyone(sim);
    const [from] = host.peer!.links.openLinks.keys();
    const message: PeerMessage = { type: 'broadcast.done', task: 1, reached: 9, unreached: [] };
    host.peer!.step({ type: 'plainMessage', from: from!, message });
    expect(host.peer!.counters.get('broadcast.strangeDone')).to.equal(1);
  });
});
