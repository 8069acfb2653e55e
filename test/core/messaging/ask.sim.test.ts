import { expect } from 'chai';
import type { HandlerOutcome } from '../../../src/core/messaging/messaging-contract.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type {
  Simulation,
  PeerResult,
  SimulatedPeer,
  SimulationOptions,
} from '../../../src/simulation/index.ts';
import { anyone, bytes, text } from '../scenario/helpers.ts';
import { isLong, long, sample, seedsTo } from '../../support/scale.ts';
import { begin, countSent, grow, growBranched } from './helpers.ts';

const OP = { type: 'ask', handler: 'who/1', payload: bytes('who is there?') } as const;

/** Answers are lists of names, so that none can be in the result twice without being seen. */
const merge = (_handler: string, a: Uint8Array, b: Uint8Array): Uint8Array =>
  bytes(`${text(a)} ${text(b)}`);

const MERGING: SimulationOptions['config'] = { messaging: { broadcast: { merge } } };

type Asked = { readonly by: PeerId; readonly text: string };

/** Lets every peer answer with its name, after so long; null: never. */
function answer(
  sim: Simulation,
  afterMs: (host: SimulatedPeer) => number | null = () => 0,
  outcome = (host: SimulatedPeer): HandlerOutcome => ({ type: 'reply', payload: bytes(host.id) }),
): Asked[] {
  const asked: Asked[] = [];
  sim.onEvent.push((host, event) => {
    if (event.type !== 'message.question') return;
    const { token } = event;
    const { incarnation } = host;
    asked.push({ by: host.id, text: text(event.payload) });
    const delayMs = afterMs(host);
    if (delayMs === null) return;
    sim.after(delayMs, () => {
      if (!host.peer || host.incarnation !== incarnation) return;
      sim.call(host, { type: 'answer', token, outcome: outcome(host) }, () => undefined);
    });
  });
  return asked;
}

function spread(result: PeerResult | null) {
  if (result?.type !== 'spread') throw new Error(`a question ended as ${result?.type}`);
  const { reached, unreached, answers = [], failures = [] } = result;
  const names = answers.flatMap(({ payload }) => text(payload).split(' '));
  const count = answers.reduce((sum, each) => sum + each.count, 0);
  return { reached, unreached, answers, failures, names, count };
}

const idsOf = (hosts: readonly SimulatedPeer[]): PeerId[] => hosts.map(({ id }) => id);

/**
 * Goal: every peer's answer is in the result once, for one message and one report a peer, and never twice, whatever
 * crashes; what is missing is told. Method: whole peers, simulated, that answer with their names.
 */
describe('ask, a question to all peers (simulated)', function () {
  this.timeout(120_000);

  for (const count of [1, 2, 3, 17, 64]) {
    const test = count < 64 ? it : long(it);

    test(`merges the answers of ${count} peers, with one message and one report each`, () => {
      const sim = grow(count, { seed: count, config: { hasReplicas: false, ...MERGING } });
      sim.run(20_000);
      const asked = answer(sim);
      const counts = countSent(sim);
      const result = spread(sim.await(anyone(sim), OP));
      expect(result.answers).to.have.length(1);
      expect(result.names).to.have.members(idsOf(sim.members));
      expect(result).to.deep.include({ reached: count - 1, count, unreached: [], failures: [] });
      expect(asked.map(({ by }) => by)).to.have.members(idsOf(sim.members));
      expect(new Set(asked.map(each => each.text))).to.deep.equal(new Set(['who is there?']));
      expect(counts.get('broadcast.delegate') ?? 0).to.equal(count - 1);
      expect(counts.get('broadcast.done') ?? 0).to.equal(count - 1);
    });
  }

  for (const seed of sample([6, 8, 11, 24])) {
    const test = seed === 6 ? it : long(it);

    test(`counts each peer in a branch once (seed ${seed})`, () => {
      const sim = growBranched({ seed, config: MERGING }, 0.3);
      answer(sim);
      for (const origin of sim.random.sample(sim.members, 3)) {
        const { names, reached } = spread(sim.await(origin, OP));
        expect(names).to.have.members(idsOf(sim.members));
        expect(reached).to.equal(sim.members.length - 1);
      }
    });
  }

  let repeatedCount = 0;
  for (const seed of isLong ? seedsTo(12) : [1, 2, 3, 4, 5]) {
    it(`collects one answer from each surviving peer while peers crash (seed ${seed})`, () => {
      // Replicas are most of the cost. They add links, and so change who gets which part.
      const hasReplicas = isLong || seed === 2;
      const sim = grow(32, {
        seed,
        hasCodec: isLong || seed === 1,
        config: { hasReplicas, ...MERGING },
      });
      sim.run(10_000);
      const asked = answer(sim, () => sim.random.between(0, 40));
      const origin = anyone(sim);
      const call = begin(sim, origin, OP);
      const others = sim.members.filter(host => host !== origin);
      // Peers that the origin has links to get the largest parts, so their crashes leave most to pass on.
      const delegates = others.filter(({ id }) => origin.peer!.links.isOpen(id));
      sim.random.sample(delegates, 5).forEach((victim, i) => {
        sim.after(sim.random.between(0, 25 * i), () => sim.crash(victim));
      });
      expect(sim.runUntil(() => call.result !== null, 9_000)).to.equal(true);
      const { names, count, unreached } = spread(call.result);
      expect(new Set(names).size, 'an answer is there twice').to.equal(names.length);
      expect(count).to.equal(names.length);
      expect(unreached).to.deep.equal([]);
      expect(names).to.include.members(idsOf(sim.members));
      expect(new Set(asked.map(({ by }) => by)).size, 'a handler ran twice').to.equal(asked.length);
      for (const { peer } of sim.members) {
        repeatedCount += peer!.counters.get('broadcast.passedOn') ?? 0;
      }
    });
  }

  it('has reassigned parts of crashed peers in the tests above', () => {
    expect(repeatedCount, 'nothing was passed on: too mild a test').to.be.above(12);
  });

  for (const seed of seedsTo(4)) {
    it(`counts no answer twice when paused peers resume parts that were reassigned (seed ${seed})`, () => {
      const sim = grow(24, { seed, config: { hasReplicas: false, ...MERGING } });
      sim.run(10_000);
      answer(sim, () => sim.random.between(0, 300));
      const origin = anyone(sim);
      // They fall asleep just when they have given parts of theirs to others.
      const sleepers = new Set<SimulatedPeer>();
      sim.onSend.push((host, { type }) => {
        const isRelay = type === 'broadcast.delegate' && host !== origin && !sleepers.has(host);
        if (!isRelay || sleepers.size === 3) return;
        sleepers.add(host);
        sim.after(1, () => sim.pause(host, sim.random.between(1_500, 5_000)));
      });
      const call = begin(sim, origin, OP);
      expect(sim.runUntil(() => call.result !== null, 11_000)).to.equal(true);
      const { names } = spread(call.result);
      expect(new Set(names).size, 'an answer is there twice').to.equal(names.length);
      const awake = sim.members.filter(host => !sleepers.has(host));
      expect(names).to.include.members(idsOf(awake));
    });
  }

  it('reports a handler that is missing, throws or hangs as a failure of its peer', () => {
    const sim = grow(12, { seed: 3, config: MERGING });
    sim.run(10_000);
    const [origin, missing, broken, stuck] = sim.random.sample(sim.members, 4);
    answer(
      sim,
      host => (host === stuck ? null : 0),
      host => {
        if (host === missing) return { type: 'noHandler' };
        if (host === broken) return { type: 'threw', text: 'out of reach' };
        return { type: 'reply', payload: bytes(host.id) };
      },
    );
    const { names, reached, unreached, failures } = spread(sim.await(origin!, OP, 3_000));
    const silent = new Set([missing, broken, stuck]);
    expect(names).to.have.members(idsOf(sim.members.filter(host => !silent.has(host))));
    expect([reached, unreached]).to.deep.equal([11, []]);
    expect(failures).to.have.deep.members([
      { peer: missing!.id, reason: 'noHandler', text: '' },
      { peer: broken!.id, reason: 'handler', text: 'out of reach' },
      { peer: stuck!.id, reason: 'late', text: '' },
    ]);
  });

  it('returns up to 16 separate answers if there is no merge function', () => {
    const sim = grow(24, { seed: 6, config: { hasReplicas: isLong } });
    sim.run(10_000);
    answer(sim);
    const { answers, names, count, reached } = spread(sim.await(anyone(sim), OP));
    expect(answers).to.have.length(16);
    expect([count, new Set(names).size, reached]).to.deep.equal([16, 16, 23]);
  });

  it('counts an answer with an unknown token as unexpected', () => {
    const sim = grow(2, { seed: 7 });
    const host = anyone(sim);
    answer(sim);
    sim.await(host, OP);
    sim.await(host, { type: 'answer', token: 9, outcome: { type: 'noHandler' } });
    expect(host.peer!.counters.get('broadcast.strangeAnswer')).to.equal(1);
  });
});
