import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { encodeMessage } from '../../../src/core/peer/protocol.ts';
import { anyone, bytes, settle } from '../scenario/helpers.ts';
import { isLong, seedsTo } from '../../support/scale.ts';
import { ask, begin, grow, handle, replyOf, typeOf } from './helpers.ts';

/** Two peers without a link to each other, so that what they say takes a way that can be cut. */
function strangers(sim: Simulation): [SimulatedPeer, SimulatedPeer] {
  for (const a of sim.members) {
    const b = sim.members.find(other => other !== a && !a.peer!.links.isOpen(other.id));
    if (b) return [a, b];
  }
  throw new Error('everybody has a link to everybody');
}

/**
 * Goal: a request is handled at most once, its reply comes back whatever is lost on the way, and
 * when it cannot, the asker learns whether the handler may have run. Method: whole peers, simulated;
 * handlers answer after a while, in virtual time.
 */
describe('request (simulated)', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(3)) {
    it(`is handled once and answered, though replies get lost (seed ${seed})`, () => {
      let replies = 0;
      const sim = grow(14, {
        seed,
        tamper: (_, __, message) =>
          typeOf(message) === 'mail.reply' && replies++ % 3 === 0 ? null : message,
      });
      const handled = handle(sim, 5);
      const calls = Array.from({ length: 40 }, (_, i) => {
        const [from, to] = sim.random.sample(sim.members, 2);
        sim.run(20);
        return { to: to!, i, call: begin(sim, from!, ask(to!.id, `${i}`)) };
      });
      sim.run(12_000);
      for (const { to, i, call } of calls) {
        expect(replyOf(call.result)).to.equal(`${i}, ${to.id}`);
      }
      expect(handled).to.have.length(40);
      const repeats = sim.members.map(host => host.peer!.counters.get('mail.repeat') ?? 0);
      expect(Math.max(...repeats), 'repetitions: too mild a test').to.be.above(0);
    });

    it(`waits for a slow handler, and runs it once (seed ${seed})`, () => {
      const sim = grow(10, { seed });
      const handled = handle(sim, 6_500);
      const [from, to] = sim.random.sample(sim.members, 2);
      expect(replyOf(sim.await(from!, ask(to!.id, 'slow')))).to.equal(`slow, ${to!.id}`);
      expect(handled).to.have.length(1);
    });

    it(`fails as lost, and is not run again, when the target restarts during the handler (seed ${seed})`, () => {
      const sim = grow(10, { seed });
      const handled = handle(sim, 3_000);
      const [from, to] = sim.random.sample(sim.members, 2);
      const call = begin(sim, from!, ask(to!.id, 'once'));
      sim.run(400);
      expect(handled, 'the first run has it').to.have.length(1);
      sim.restart(to!);
      sim.run(10_000);
      expect(replyOf(call.result)).to.equal('lost');
      expect(handled, 'the second run was not asked to do it again').to.have.length(1);
    });

    it(`reaches the new run of a peer that has restarted since the last request (seed ${seed})`, () => {
      const sim = grow(14, { seed });
      const handled = handle(sim, 5);
      const [from, to] = strangers(sim);
      expect(replyOf(sim.await(from, ask(to.id, 'one')))).to.equal(`one, ${to.id}`);
      sim.restart(to);
      settle(sim);
      // The record that was found a moment ago is of the former run.
      expect(replyOf(sim.await(from, ask(to.id, 'two')))).to.equal(`two, ${to.id}`);
      expect(handled.map(({ text }) => text)).to.deep.equal(['one', 'two']);
    });
  }

  it('runs its handler once despite duplicate messages, including late ones', () => {
    const sim = grow(10, { seed: 4 });
    const handled = handle(sim, 50);
    const copies: (() => void)[] = [];
    sim.onSend.push((host, message) => {
      if (message.type !== 'route.forward' || message.payload.type !== 'mail.request') return;
      const { to } = message.payload;
      const receiver = [...sim.hosts.values()].find(({ id }) => id === to);
      if (!receiver?.peer?.links.isOpen(host.id)) return;
      copies.push(() => sim.inject(receiver, host.id, encodeMessage(message)));
    });
    const calls = Array.from({ length: 30 }, (_, i) => {
      const [from, to] = sim.random.sample(sim.members, 2);
      return begin(sim, from!, ask(to!.id, `${i}`));
    });
    sim.run(20);
    for (const copy of copies) copy();
    sim.run(2_000);
    for (const copy of copies) copy();
    sim.run(120_000); // Long enough for everything to be forgotten.
    for (const copy of copies) copy();
    expect(copies.length, 'copies made').to.be.above(20);
    expect(calls.every(({ result }) => result?.type === 'replied')).to.equal(true);
    expect(handled).to.have.length(30);
  });

  it('reports a handler that throws, is missing or is still running, and an unknown peer', () => {
    const sim = grow(6, { seed: 5 });
    const [from, to] = sim.random.sample(sim.members, 2);
    sim.onEvent.push((host, event) => {
      if (event.type !== 'message.request') return;
      const said = new TextDecoder().decode(event.payload);
      if (said === 'wait') return;
      const outcome =
        said === 'throw'
          ? ({ type: 'threw', text: 'no such thing' } as const)
          : ({ type: 'noHandler' } as const);
      sim.after(1, () => {
        sim.call(host, { type: 'reply', token: event.token, outcome }, () => undefined);
      });
    });
    expect(sim.await(from!, ask(to!.id, 'throw'))).to.deep.equal({
      type: 'mailFailed',
      reason: 'handler',
      text: 'no such thing',
    });
    expect(replyOf(sim.await(from!, ask(to!.id, 'other')))).to.equal('noHandler');
    for (const timeoutMs of [4_000, 200]) {
      const reply = replyOf(sim.await(from!, ask(to!.id, 'wait'), timeoutMs));
      expect(reply, `within ${timeoutMs} ms`).to.equal('running');
    }
    expect(replyOf(sim.await(from!, ask('nobody' as PeerId, 'x')))).to.equal('unknown');
  });

  it('fails as absent if the target crashed long ago', () => {
    const sim = grow(14, { seed: 6, hasCodec: isLong });
    const [from, to] = strangers(sim);
    sim.crash(to);
    settle(sim);
    sim.run(10_000); // Nobody takes it for a finger any more: it would have to be asked, and not answer.
    expect(replyOf(sim.await(from, ask(to.id, 'x')))).to.equal('absent');
  });

  it('is refused above the record limit for one caller, and its record expires', () => {
    const sim = grow(5, {
      seed: 7,
      config: { messaging: { requests: { recordPerPeerCountMax: 5 } } },
    });
    const [from, to] = sim.random.sample(sim.members, 2);
    const silent = Array.from({ length: 8 }, () => begin(sim, from!, ask(to!.id, 'x'), 5_000));
    sim.run(3_000);
    const busy = silent.filter(({ result }) => replyOf(result) === 'busy');
    expect(busy, 'refused').to.have.length(3);
    expect(to!.peer!.messaging.requestServer.recordCount).to.equal(5);
    sim.run(80_000);
    expect(to!.peer!.messaging.requestServer.recordCount).to.equal(0);
    handle(sim, 1);
    // Whoever asks one after the other never comes near the bound.
    for (let i = 0; i < 40; i++) {
      expect(replyOf(sim.await(from!, ask(to!.id, `${i}`)))).to.equal(`${i}, ${to!.id}`);
    }
    expect(to!.peer!.messaging.requestServer.recordCount).to.be.at.most(5);
  });

  it('counts a reply with an unknown token as unexpected', () => {
    const sim = grow(3, { seed: 8 });
    const host = anyone(sim);
    const outcome = { type: 'reply', payload: bytes('x') } as const;
    sim.await(host, { type: 'reply', token: 99, outcome });
    expect(host.peer!.counters.get('mail.strangeReply')).to.equal(1);
  });
});
