import { expect } from 'chai';
import { SPACE, type Id } from '../../../src/core/kernel/identifier.ts';
import { encode } from '../../../src/core/kernel/codec.ts';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import { PAYLOAD_BYTES_MAX } from '../../../src/core/messaging/mail-message.ts';
import {
  messagingRoutedSchemas,
  messagingSchemas,
  type MessagingRouted,
} from '../../../src/core/messaging/messaging-message.ts';
import { decodeMessage, encodeMessage, type PeerMessage } from '../../../src/core/peer/protocol.ts';
import type { Random, SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { anyone, grow, settle } from '../scenario/helpers.ts';
import { ask, handle, Received, replyOf, send } from './helpers.ts';
import { long } from '../../support/scale.ts';

/**
 * Goal: no message of the services, however strange, harms a peer: it is answered, counted or
 * dropped, the bounds hold, and afterwards everything works. Method: messages of every type, of the
 * right form and with random contents, from a peer that there is a link to; and of the wrong form.
 */
describe('fuzzing of the messaging protocols (simulated)', function () {
  this.timeout(120_000);

  it('generates every message type except directory and survey messages', () => {
    const sim = grow(2, { seed: 1 });
    const types = [...messagingRoutedSchemas, ...messagingSchemas].map(
      schema => schema.entries.type.literal,
    );
    const made = makers(sim, anyone(sim)).map(make => make().type);
    const others = ['directory.', 'survey.'];
    const expected = types.filter(type => !others.some(prefix => type.startsWith(prefix)));
    expect(made).to.include.members(expected);
  });

  for (let seed = 1; seed <= 3; seed++) {
    const test = seed === 1 ? it : long(it);

    test(`leaves the peers working after well-formed messages with random contents (seed ${seed})`, () => {
      const sim = grow(6, { seed });
      const handled = handle(sim, 1);
      const received = new Received(sim);
      for (let i = 0; i < 1_500; i++) {
        const host = anyone(sim);
        const from = linked(sim, host);
        const make = sim.random.pick(makers(sim, host));
        sim.inject(host, from, encodeMessage(enveloped(make(), host, from, sim.random)));
        sim.run(2);
      }
      sim.run(30_000);
      settle(sim);
      expect(received.messages.length + received.broadcasts.length).to.be.above(20);
      handled.length = 0;
      const [a, b] = sim.random.sample(sim.members, 2);
      expect(sim.await(a!, send(b!.id, 'hello')).type).to.equal('delivered');
      expect(replyOf(sim.await(a!, ask(b!.id, 'hello')))).to.equal(`hello, ${b!.id}`);
      const payload = new Uint8Array(1);
      expect(sim.await(a!, { type: 'broadcast', payload })).to.deep.equal({
        type: 'spread',
        reached: 5,
        unreached: [],
      });
      expect(handled).to.have.length(1);
      for (const { peer } of sim.members) {
        expect(peer!.messaging.broadcast.jobCount).to.equal(0);
        expect(peer!.messaging.courier.pendingCount).to.equal(0);
      }
    });
  }

  it('finds that a field of the wrong type is rejected, and an unknown field is accepted', () => {
    const sim = grow(3, { seed: 4 });
    const host = anyone(sim);
    const from = linked(sim, host);
    const count = () => host.peer!.counters.get('message.malformed') ?? 0;
    for (const make of makers(sim, host)) {
      const message = make();
      for (const field of ['extra', ...Object.keys(message)]) {
        const fields: Record<string, Value> = { ...(message as Record<string, Value>) };
        fields[field] = { odd: true };
        if (field === 'hi' || field === 'lo') fields[field] = SPACE;
        const had = count();
        const wrong = enveloped(fields as MessagingRouted, host, from, sim.random);
        sim.inject(host, from, encode(wrong));
        const expected = field === 'extra' ? had : had + 1;
        expect(count(), `${message.type} with a wrong ${field}`).to.equal(expected);
      }
    }
  });

  it('finds that a payload above the size limit is rejected', () => {
    const message = (size: number): PeerMessage => ({
      type: 'broadcast.delegate',
      origin: { peer: 'a' as PeerId, incarnation: 1, position: 0 as Id },
      number: 1,
      task: 1,
      at: 0 as Id,
      lo: null,
      hi: null,
      withinMs: 1,
      hops: 1,
      isAgain: false,
      payload: new Uint8Array(size),
    });
    expect(decodeMessage(encodeMessage(message(PAYLOAD_BYTES_MAX)))).to.not.equal(null);
    expect(decodeMessage(encodeMessage(message(PAYLOAD_BYTES_MAX + 1)))).to.equal(null);
  });
});

function linked(sim: Simulation, host: SimulatedPeer): PeerId {
  return sim.random.pick([...host.peer!.links.openLinks.keys()]);
}

/** Types that go over links; broadcasts go along routes, too. */
const BARE = ['group.records', 'broadcast.delegate', 'broadcast.done'];

/** As it travels: those between linked peers as they are, the others along a route. */
function enveloped(message: Made, host: SimulatedPeer, from: PeerId, random: Random): PeerMessage {
  const isBare = BARE.some(type => type === message.type);
  if (isBare && random.next() < 0.5) return message as PeerMessage;
  if (message.type === 'group.records') return message;
  const payload = message;
  if (random.next() < 0.2) {
    return { type: 'route.answer', request: random.below(5), trail: [host.id], payload };
  }
  const key = host.peer!.ring.state.self.position;
  const request = random.below(1_000);
  return {
    type: 'route.forward',
    key,
    request,
    root: null,
    ideal: null,
    only: null,
    trail: [from],
    incarnation: 1,
    payload,
  };
}

type Made = MessagingRouted | Extract<PeerMessage, { type: 'group.records' }>;

/** Makes one message of each type, of the right form, with contents drawn by chance. */
function makers(sim: Simulation, host: SimulatedPeer): (() => Made)[] {
  const { random } = sim;
  const id = () => Math.floor(random.next() * SPACE) as Id;
  const peer = () => random.pick([host.id, anyone(sim).id, 'stranger' as PeerId]);
  const ref = (): PeerRef => ({
    peer: peer(),
    incarnation: 1 + random.below(3),
    position: random.pick([id(), host.peer!.ring.state.self.position]),
  });
  // Above what the peers themselves have used: who speaks in another's name is out of scope.
  const number = () => 1_000 + random.below(40);
  const payload = () => new Uint8Array(random.below(20));
  const group = () => random.pick(['a', 'b']);
  const withinMs = () => random.pick([0, 10, 5_000, 1e9]);
  const incarnation = 1;
  const at = () => random.pick([id(), host.peer!.ring.state.self.position]);
  return [
    () => ({ type: 'mail.send', to: peer(), incarnation, number: number(), payload: payload() }),
    () => ({ type: 'mail.sendOk' }),
    () => ({ type: 'mail.notHere' }),
    () => ({
      type: 'mail.request',
      to: peer(),
      toIncarnation: random.below(3),
      incarnation,
      number: number(),
      settled: number(),
      withinMs: withinMs(),
      payload: payload(),
    }),
    () => ({ type: 'mail.reply', payload: payload() }),
    () => ({ type: 'mail.running' }),
    () => ({ type: 'mail.otherRun', incarnation: number() }),
    () => ({ type: 'mail.failed', reason: random.pick(['busy', 'stale']), text: 'x' }),
    () => ({
      type: 'broadcast.delegate',
      origin: ref(),
      number: number(),
      task: number(),
      at: at(),
      lo: random.pick([null, id()]),
      hi: random.pick([null, id(), at()]),
      withinMs: random.pick([0, 10, 5_000]),
      hops: number(),
      isAgain: random.next() < 0.5,
      payload: payload(),
    }),
    () => ({
      type: 'broadcast.done',
      task: number(),
      reached: number(),
      unreached: [{ from: id(), to: id() }],
    }),
    () => ({ type: 'group.join', group: group(), number: number(), ref: ref() }),
    () => ({ type: 'group.joinOk', isFull: random.next() < 0.5 }),
    () => ({ type: 'group.leave', group: group(), number: number(), incarnation }),
    () => ({ type: 'group.leaveOk' }),
    () => ({
      type: 'group.publish',
      group: group(),
      incarnation,
      number: number(),
      withinMs: random.pick([0, 10, 5_000]),
      payload: payload(),
    }),
    () => ({ type: 'group.published', delivered: number(), undelivered: [peer()] }),
    () => ({ type: 'group.members', group: group() }),
    () => ({ type: 'group.membersOk', refs: [ref()] }),
    () => ({
      type: 'group.deliver',
      to: peer(),
      group: group(),
      publisher: peer(),
      incarnation,
      number: number(),
      payload: payload(),
    }),
    () => ({ type: 'group.deliverOk', isMember: random.next() < 0.5 }),
    () => ({ type: 'group.records', group: group(), refs: [ref(), ref()] }),
  ];
}
