import { expect } from 'chai';
import { TabringError, type PeerId, type PeerMessageEvent, type Value } from '../../src/index.ts';
import { expectCode, tabringCodeOf, tabringErrorOf } from '../support/errors.ts';
import { sleep, until } from '../support/promises.ts';
import { join, leaveAll, pair } from './rings.ts';

describe('messages in one page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('sends values by name, and resolves when they are there', async () => {
    const [a, b] = await pair();
    const seen: [PeerId, Value][] = [];
    const stop = b.on('message', ({ from, payload }) => seen.push([from, payload]));
    await a.send(b.id, { text: 'hello', bytes: new Uint8Array([1, 2]) });
    expect(seen).to.deep.equal([[a.id, { text: 'hello', bytes: new Uint8Array([1, 2]) }]]);
    stop();
    await a.send(b.id, 'nobody listens');
    expect(seen).to.have.length(1);
  });

  it('sends to itself, too', async () => {
    const ring = await join();
    const seen: Value[] = [];
    ring.on('message', ({ payload }) => seen.push(payload));
    await ring.send(ring.id, 7);
    expect(seen).to.deep.equal([7]);
  });

  it('sends over the media channel what may get lost, and confirms nothing', async () => {
    const [a, b] = await pair();
    const seen: [Value, string | undefined][] = [];
    b.on('message', ({ payload, channel }) => seen.push([payload, channel]));
    for (let i = 0; seen.length === 0 && i < 100; i++) {
      await a.send(b.id, { x: i }, { channel: 'media' });
      await sleep(10);
    }
    expect(seen[0]).to.deep.equal([{ x: 0 }, 'media']);
    await a.send(b.id, 'confirmed');
    expect(seen.at(-1)).to.deep.equal(['confirmed', undefined]);
    const tooLong = new Uint8Array(16_000);
    await expectCode(a.send(b.id, tooLong, { channel: 'media' }), 'invalid-argument');
    const channel = 'fast' as 'media';
    await expectCode(a.send(b.id, 1, { channel }), 'invalid-argument');
    const nobody = 'nobody' as PeerId;
    await expectCode(a.send(nobody, 1, { channel: 'media' }), 'unreachable');
  });

  it('answers requests with what the handler gives back', async () => {
    const [a, b] = await pair();
    const stop = b.handle(async (payload, from) => ({ payload, from }));
    expect(await a.request(b.id, [1, null])).to.deep.equal({ payload: [1, null], from: a.id });
    stop();
    await expectCode(a.request(b.id, 1), 'no-handler');
    b.handle(() => 'another one');
    expect(await a.request(b.id, 1)).to.equal('another one');
  });

  it('asks the handler of a name, so that several libraries share a ring', async () => {
    const [a, b] = await pair();
    const stop = b.handle('chess/1', payload => `chess ${String(payload)}`);
    b.handle('chess/2', payload => `new chess ${String(payload)}`);
    const chess = { handler: 'chess/1' };
    expect(await a.request(b.id, 'e4', chess)).to.equal('chess e4');
    expect(await a.request(b.id, 'e4', { handler: 'chess/2' })).to.equal('new chess e4');
    await expectCode(a.request(b.id, 'e4'), 'no-handler', 'the one without a name');
    expect(() => b.handle('chess/1', () => 1)).to.throw(TabringError, 'already');
    stop();
    const missing = await tabringErrorOf(a.request(b.id, 'e4', chess));
    expect(missing).to.include({
      code: 'no-handler',
      message: 'the peer has no handler "chess/1"',
    });
    for (const handler of ['', 'x'.repeat(65), 7 as unknown as string]) {
      await expectCode(a.request(b.id, 1, { handler }), 'invalid-argument');
      expect(() => b.handle(handler, () => 1)).to.throw(TabringError);
    }
  });

  it('asks whoever is responsible for a key, from every peer the same one', async () => {
    const rings = await pair();
    const handler = 'who/1';
    for (const ring of rings) ring.handle(handler, () => ring.id);
    const [one, other] = rings;
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
      const { owner } = await one.lookup(key);
      expect(await one.requestOwner(key, null, { handler })).to.equal(owner.peer);
      expect(await other.requestOwner(key, null, { handler })).to.equal(owner.peer);
    }
    await other.leave();
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) {
      expect(await one.requestOwner(key, null, { handler })).to.equal(one.id);
    }
  });

  it('rejects with what the handler threw, and with what it should not give back', async () => {
    const [a, b] = await pair();
    let count = 0;
    b.handle(payload => {
      count += 1;
      if (payload === 'throw') throw new RangeError('out of reach');
      return payload === 'large' ? 'x'.repeat(70_000) : (undefined as unknown as Value);
    });
    const thrown = await tabringErrorOf(a.request(b.id, 'throw'));
    expect([thrown.code, thrown.message]).to.deep.equal(['handler-failed', 'out of reach']);
    await expectCode(a.request(b.id, 'large'), 'handler-failed');
    await expectCode(a.request(b.id, 'nothing'), 'handler-failed');
    expect(count, 'each was handled once').to.equal(3);
  });

  it('survives whatever a handler throws', async () => {
    const [a, b] = await pair();
    const thrown = [
      Object.assign(new Error('x'), { message: { code: 404 } }),
      Object.assign(new Error('x'), { message: undefined }),
      Object.create(null) as unknown,
      null,
    ];
    b.handle(index => {
      throw thrown[Number(index)];
    });
    for (const index of thrown.keys()) {
      await expectCode(a.request(b.id, index), 'handler-failed', `${index}`);
    }
    expect(b.status).to.equal('joined');
  });

  it('says that a handler is at work still', async () => {
    const [a, b] = await pair();
    b.handle(() => new Promise<Value>(() => undefined));
    await expectCode(a.request(b.id, 1, { timeoutMs: 2_000 }), 'timeout');
  });

  it('answers what it handles when it leaves, and takes nothing new', async () => {
    const [a, b] = await pair();
    const answers: ((value: Value) => void)[] = [];
    b.handle(() => new Promise<Value>(resolve => answers.push(resolve)));
    const asked = a.request(b.id, 1);
    await until(() => answers.length > 0);
    const left = b.leave();
    answers[0]!('done');
    const late = tabringCodeOf(a.request(b.id, 2));
    expect(await asked).to.equal('done');
    expect(await late).to.be.oneOf(['no-handler', 'unreachable']);
    await left;
    expect(answers).to.have.length(1);
  });

  it('has one handler at a time', async () => {
    const ring = await join();
    const stop = ring.handle(() => 1);
    const again = () => ring.handle(() => 2);
    expect(again).to.throw(TabringError).with.property('code', 'invalid-argument');
    stop();
    const stopSecond = again();
    stop(); // Removes its own handler only.
    expect(await ring.request(ring.id, null)).to.equal(2);
    stopSecond();
  });

  it('broadcasts to everybody else', async () => {
    const [a, b] = await pair();
    const seen: unknown[] = [];
    a.on('broadcast', () => seen.push('its own'));
    b.on('broadcast', ({ from, payload, hops }) => seen.push([from, payload, hops]));
    expect(await a.broadcast('to all')).to.deep.equal({ reached: 1, unreached: [] });
    expect(seen).to.deep.equal([[a.id, 'to all', 1]]);
  });

  it('publishes to the members of a group', async () => {
    const [a, b] = await pair();
    const group = b.group('room-7');
    expect(b.group('room-7')).to.equal(group);
    const seen: [PeerId, Value][] = [];
    group.on('message', ({ from, payload }: PeerMessageEvent) => seen.push([from, payload]));
    await group.join();
    const result = await a.group('room-7').publish('hello');
    expect(result).to.deep.equal({ delivered: 1, undelivered: [] });
    expect(seen).to.deep.equal([[a.id, 'hello']]);
    await group.leave();
    expect((await a.group('room-7').publish('and now?')).delivered).to.equal(0);
    await group.leave();
    expect(seen).to.have.length(1);
  });

  it('says that it knows no such peer, long before the deadline', async () => {
    const ring = await join();
    const nobody = 'nobody' as PeerId;
    await expectCode(ring.send(nobody, 1, { timeoutMs: 600_000 }), 'unreachable');
    await expectCode(ring.request(nobody, 1, { timeoutMs: 600_000 }), 'unreachable');
  });

  it('refuses bad arguments before anything happens', async () => {
    const ring = await join();
    const { id } = ring;
    const large = new Uint8Array(65_536);
    for (const call of [
      () => ring.send('' as PeerId, 1),
      () => ring.send(7 as unknown as PeerId, 1),
      () => ring.send(id, NaN),
      () => ring.send(id, large),
      () => ring.send(id, 1, { timeoutMs: 0 }),
      () => ring.send(id, 1, { timeoutMs: 600_001 }),
      () => ring.request(id, undefined as unknown as Value),
      () => ring.request(id, large),
      () => ring.broadcast(large),
      () => ring.group('a').publish(large),
    ]) {
      await expectCode(call(), 'invalid-argument', String(call));
    }
    for (const name of ['', 'x'.repeat(1_025), '\ud800', 1 as unknown as string]) {
      expect(() => ring.group(name)).to.throw(TabringError);
    }
    expect(() => ring.handle(1 as never)).to.throw(TabringError);
    await ring.send(id, large.subarray(0, 65_000));
  });

  it('ends calls by their signal and by leaving', async () => {
    const ring = await join();
    const controller = new AbortController();
    ring.handle(() => new Promise<Value>(() => undefined));
    const asking = tabringCodeOf(ring.request(ring.id, 1, { signal: controller.signal }));
    controller.abort();
    expect(await asking).to.equal('aborted');
    const { signal } = controller;
    await expectCode(ring.send(ring.id, 1, { signal }), 'aborted');
    await ring.leave();
    await expectCode(ring.send('a' as PeerId, 1), 'left');
    await expectCode(ring.broadcast(1), 'left');
    await expectCode(ring.group('a').join(), 'left');
  });
});
