import { expect } from 'chai';
import { TabringError, type PeerId, type PeerMessageEvent, type Value } from '../../src/index.ts';
import { errorOf } from '../support/promises.ts';
import { codeOf, join, leaveAll, pair } from './rings.ts';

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
      await new Promise(resolve => setTimeout(resolve, 10));
    }
    expect(seen[0]).to.deep.equal([{ x: 0 }, 'media']);
    await a.send(b.id, 'confirmed');
    expect(seen.at(-1)).to.deep.equal(['confirmed', undefined]);
    const tooLong = new Uint8Array(16_000);
    expect(await codeOf(a.send(b.id, tooLong, { channel: 'media' }))).to.equal('invalid-argument');
    const channel = 'fast' as 'media';
    expect(await codeOf(a.send(b.id, 1, { channel }))).to.equal('invalid-argument');
    const nobody = 'nobody' as PeerId;
    expect(await codeOf(a.send(nobody, 1, { channel: 'media' }))).to.equal('unreachable');
  });

  it('answers requests with what the handler gives back', async () => {
    const [a, b] = await pair();
    const stop = b.handle(async (payload, from) => ({ payload, from }));
    expect(await a.request(b.id, [1, null])).to.deep.equal({ payload: [1, null], from: a.id });
    stop();
    expect(await codeOf(a.request(b.id, 1))).to.equal('no-handler');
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
    expect(await codeOf(a.request(b.id, 'e4')), 'the one without a name').to.equal('no-handler');
    expect(() => b.handle('chess/1', () => 1)).to.throw(TabringError, 'already');
    stop();
    const missing = await errorOf(a.request(b.id, 'e4', chess));
    expect([missing.code, missing.message]).to.deep.equal([
      'no-handler',
      'the peer has no handler "chess/1"',
    ]);
    for (const handler of ['', 'x'.repeat(65), 7 as unknown as string]) {
      expect(await codeOf(a.request(b.id, 1, { handler }))).to.equal('invalid-argument');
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
    const thrown = await errorOf(a.request(b.id, 'throw'));
    expect([thrown.code, thrown.message]).to.deep.equal(['handler-failed', 'out of reach']);
    expect(await codeOf(a.request(b.id, 'large'))).to.equal('handler-failed');
    expect(await codeOf(a.request(b.id, 'nothing'))).to.equal('handler-failed');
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
      expect(await codeOf(a.request(b.id, index)), `${index}`).to.equal('handler-failed');
    }
    expect(b.status).to.equal('joined');
  });

  it('says that a handler is at work still', async () => {
    const [a, b] = await pair();
    b.handle(() => new Promise<Value>(() => undefined));
    expect(await codeOf(a.request(b.id, 1, { timeoutMs: 2_000 }))).to.equal('timeout');
  });

  it('answers what it handles when it leaves, and takes nothing new', async () => {
    const [a, b] = await pair();
    let answer = (_value: Value): void => undefined;
    let count = 0;
    let onAsked = (): void => undefined;
    const isAsked = new Promise<void>(resolve => (onAsked = resolve));
    b.handle(() => {
      count += 1;
      onAsked();
      return new Promise<Value>(resolve => (answer = resolve));
    });
    const asked = a.request(b.id, 1);
    await isAsked;
    const left = b.leave();
    answer('done');
    const late = codeOf(a.request(b.id, 2));
    expect(await asked).to.equal('done');
    expect(await late).to.be.oneOf(['no-handler', 'unreachable']);
    await left;
    expect(count).to.equal(1);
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
    expect(await codeOf(ring.send(nobody, 1, { timeoutMs: 600_000 }))).to.equal('unreachable');
    expect(await codeOf(ring.request(nobody, 1, { timeoutMs: 600_000 }))).to.equal('unreachable');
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
      expect(await codeOf(call()), String(call)).to.equal('invalid-argument');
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
    const asking = codeOf(ring.request(ring.id, 1, { signal: controller.signal }));
    controller.abort();
    expect(await asking).to.equal('aborted');
    const { signal } = controller;
    expect(await codeOf(ring.send(ring.id, 1, { signal }))).to.equal('aborted');
    await ring.leave();
    expect(await codeOf(ring.send('a' as PeerId, 1))).to.equal('left');
    expect(await codeOf(ring.broadcast(1))).to.equal('left');
    expect(await codeOf(ring.group('a').join())).to.equal('left');
  });
});
