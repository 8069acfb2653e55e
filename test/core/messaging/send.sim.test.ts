import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { PeerMessage } from '../../../src/core/peer/protocol.ts';
import { anyone, bytes, settle } from '../scenario/helpers.ts';
import { isLong, seedsTo } from '../../support/scale.ts';
import { begin, countSent, grow, Received, send, typeOf } from './helpers.ts';

/**
 * Goal: a message reaches the peer that it names, once, wherever that one stands and whatever
 * happens on the way; what cannot be delivered is told, and soon. Method: whole peers, simulated,
 * with the real codec.
 */
describe('send (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(3)) {
    it(`reaches every peer from every other, itself included, once (seed ${seed})`, () => {
      const sim = grow(12, { seed });
      const received = new Received(sim);
      for (const from of sim.members) {
        for (const to of sim.members) {
          const result = sim.await(from, send(to.id, `to ${to.id}`));
          expect(result.type, `${from.id} to ${to.id}`).to.equal('delivered');
        }
      }
      expect(received.messages).to.have.length(144);
      for (const { by, text } of received.messages) expect(text).to.equal(`to ${by}`);
      const pairs = new Set(received.messages.map(({ by, from }) => `${from} ${by}`));
      expect(pairs.size, 'each pair once, from whom it came').to.equal(144);
    });

    it(`delivers at most once while links break and answers get lost (seed ${seed})`, () => {
      let lost = 0;
      const sim = grow(16, {
        seed,
        // Every fourth answer is lost on its next hop: its sender must ask again.
        tamper: (_, __, message) =>
          typeOf(message) === 'mail.sendOk' && lost++ % 4 === 0 ? null : message,
      });
      const received = new Received(sim);
      const calls = Array.from({ length: 60 }, (_, i) => {
        const [from, to] = sim.random.sample(sim.members, 2);
        if (i % 3 === 0) {
          const [a, b] = sim.random.sample(sim.members, 2);
          sim.loseLink(a!, b!);
        }
        sim.run(30);
        return begin(sim, from!, send(to!.id, `number ${i}`));
      });
      sim.run(12_000);
      const told = calls.filter(({ result }) => result?.type === 'delivered').length;
      expect(told, 'messages that were confirmed').to.be.above(55);
      const texts = received.messages.map(({ text }) => text);
      expect(new Set(texts).size, 'nothing arrived twice').to.equal(texts.length);
      expect(texts.length, 'nothing was confirmed that has not arrived').to.be.at.least(told);
      const repeats = [...sim.hosts.values()].map(
        host => host.peer?.counters.get('mail.repeat') ?? 0,
      );
      expect(Math.max(...repeats), 'repetitions: too mild a test').to.be.above(0);
    });

    it(`reaches a peer that has crashed and restarted (seed ${seed})`, () => {
      const sim = grow(10, { seed });
      const received = new Received(sim);
      const [from, to] = sim.random.sample(sim.members, 2);
      expect(sim.await(from!, send(to!.id, 'before')).type).to.equal('delivered');
      sim.crash(to!);
      sim.run(500);
      sim.restart(to!);
      const result = sim.await(from!, send(to!.id, 'after'));
      expect(result.type).to.equal('delivered');
      expect(received.messages.map(({ text }) => text)).to.deep.equal(['before', 'after']);
    });
  }

  it('fails as unknown within three seconds for a peer that never joined', () => {
    const sim = grow(10, { seed: 5 });
    const beganMs = sim.nowMs;
    const result = sim.await(anyone(sim), send('nobody' as PeerId, 'hello'));
    expect(result).to.deep.include({ type: 'mailFailed', reason: 'unknown' });
    expect(sim.nowMs - beganMs).to.be.below(3_000);
  });

  it('fails as absent before the deadline for a crashed peer', () => {
    const sim = grow(10, { seed: 6 });
    const [from, to] = sim.random.sample(sim.members, 2);
    sim.crash(to!);
    const beganMs = sim.nowMs;
    // Its neighbours take some seconds to be sure that nobody else holds its range.
    const result = sim.await(from!, send(to!.id, 'hello'), 30_000);
    expect(result).to.deep.include({ type: 'mailFailed', reason: 'absent' });
    expect(sim.nowMs - beganMs).to.be.below(15_000);
  });

  it('reaches a restarted peer within three seconds despite an outdated directory record', () => {
    const sim = grow(12, { seed: 7 });
    const received = new Received(sim);
    const [from, to] = sim.random.sample(sim.members, 2);
    expect(sim.await(from!, send(to!.id, 'one')).type).to.equal('delivered');
    // It leaves, and a new peer of the same name comes back at another place.
    sim.crash(to!);
    settle(sim);
    sim.restart(to!);
    settle(sim);
    const beganMs = sim.nowMs;
    expect(sim.await(from!, send(to!.id, 'two')).type).to.equal('delivered');
    expect(sim.nowMs - beganMs).to.be.below(3_000);
    expect(received.messages).to.have.length(2);
  });

  it('costs two messages a hop, and a directory lookup at first', () => {
    const sim = grow(32, { seed: 8, config: { hasReplicas: isLong } });
    sim.run(20_000);
    const counts = countSent(sim);
    const [from, to] = [sim.members[0]!, sim.members[16]!];
    sim.await(from, send(to.id, 'first'));
    const first = counts.get('mail.send') ?? 0;
    expect(first).to.be.within(1, 6);
    counts.clear();
    sim.await(from, send(to.id, 'second'));
    expect(counts.get('directory.resolve') ?? 0, 'it is known where it stands').to.equal(0);
    expect(counts.get('mail.send')).to.equal(first);
    expect(counts.get('mail.sendOk')).to.be.at.most(first);
  });

  it('fails with busy above the limit of pending messages to one peer', () => {
    const sim = grow(6, {
      seed: 9,
      config: { messaging: { courier: { errandPerPeerCountMax: 8 } } },
    });
    const [from, to] = sim.random.sample(sim.members, 2);
    const calls = Array.from({ length: 12 }, (_, i) => begin(sim, from!, send(to!.id, `${i}`)));
    const refused = calls.filter(
      ({ result }) => result?.type === 'mailFailed' && result.reason === 'busy',
    );
    expect(refused).to.have.length(4);
    sim.run(2_000);
    expect(calls.filter(({ result }) => result?.type === 'delivered')).to.have.length(8);
    expect(from!.peer!.messaging.courier.pendingCount).to.equal(0);
  });

  it('is answered with notHere by a peer that is not the addressee', () => {
    const sim = grow(8, { seed: 10 });
    const host = anyone(sim);
    const [from] = host.peer!.links.openLinks.keys();
    const message: PeerMessage = {
      type: 'route.forward',
      key: host.peer!.ring.state.self.position,
      request: 1,
      root: null,
      ideal: null,
      only: null,
      trail: [from!],
      incarnation: 1,
      payload: {
        type: 'mail.send',
        to: 'stranger' as PeerId,
        incarnation: 1,
        number: 1,
        payload: bytes('x'),
      },
    };
    const effects = host.peer!.step({ type: 'plainMessage', from: from!, message });
    const sent = effects.filter(effect => effect.type === 'send');
    expect(sent.map(({ to, message: answer }) => [to, typeOf(answer)])).to.deep.equal([
      [from, 'mail.notHere'],
    ]);
  });

  it('fails as absent if the peer runs without an application', () => {
    const sim = grow(4, { seed: 1, config: { messaging: { isAttended: false } } });
    const received = new Received(sim);
    const [from, to] = sim.members;
    const payload = bytes('anybody?');
    for (const type of ['send', 'request'] as const) {
      const result = sim.await(from!, { type, peer: to!.id, payload });
      expect(result, type).to.include({ type: 'mailFailed', reason: 'absent' });
    }
    const told = sim.await(from!, { type: 'broadcast', payload });
    expect(told).to.deep.equal({ type: 'spread', reached: 0, unreached: [] });
    expect(received.messages).to.deep.equal([]);
  });
});
