import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { request, stopClock, untilCounts, withServer } from './clients.ts';
import { KEY, listener, pairOf, TunnelClient } from './tunnel-clients.ts';

const call = (id: number, to: string, network = 'net') => ({
  ...{ type: 'call', id, network, to },
  key: KEY,
});
const broken = (id: number) => ({ type: 'end', id, isBroken: true });

describe('the tunnels of the signaling server', () => {
  it('carry frames both ways and in order, up to the end, and are counted', () =>
    withServer({}, async server => {
      const { caller, called } = await pairOf(server, 'net');
      await called.write(1000, 'back');
      assert.deepEqual(await caller.next(), { type: 'data', id: 0, body: 'back' });
      await untilCounts(server, { tunnels: 1, tunnelBytes: 8 });
      void caller.write(0, 'goodbye');
      caller.say({ type: 'end', id: 0 });
      assert.deepEqual(await called.next(), { type: 'data', id: 1000, body: 'goodbye' });
      assert.deepEqual(await called.next(), { type: 'end', id: 1000, isBroken: false });
      await untilCounts(server, { tunnels: 0, tunnelBytes: 19 });
    }));

  it('break when a websocket ends, or sends what is no frame', async () => {
    for (const data of ['{"type":"call"}', Buffer.alloc(4), Buffer.alloc(20_000)]) {
      await withServer({}, async server => {
        const { caller, called } = await pairOf(server, 'net');
        caller.socket.send(data);
        assert.deepEqual(await called.next(), broken(1000));
      });
    }
  });

  it('pass on the beacon of a page whose browser has closed its websocket, in either order', async t => {
    const advance = stopClock(t);
    for (const order of ['beacon first', 'beacon last', 'no beacon']) {
      await withServer({}, async server => {
        const { caller, called } = await pairOf(server, 'net');
        const body = JSON.stringify({ secret: caller.secret, frames: [btoa('\0\0\0\0goodbye')] });
        const post = () => request(`${server.url}/tunnel`, { method: 'POST', body });
        if (order === 'beacon first') await post();
        await caller.write(0, 'vote');
        caller.socket.close(1001);
        await caller.closed;
        if (order === 'beacon last') await post();
        assert.equal((await called.next())['body'], 'vote');
        const ticking = order === 'no beacon' ? setInterval(() => advance(5_001), 10) : undefined;
        if (!ticking) assert.equal((await called.next())['body'], 'goodbye');
        const end = await called.next().finally(() => clearInterval(ticking));
        assert.deepEqual(end, broken(1000));
      });
    }
  });

  it('give a call to the highest incarnation, and only in its network', t => {
    stopClock(t); // No call times out.
    return withServer({}, async server => {
      const later = await listener(server, 'later', { peers: [['p', 8]] });
      const former = await listener(server, 'former', { peers: [['p', 7]] });
      const caller = await TunnelClient.open(server);
      caller.say(call(0, 'peer/p'));
      await later.received('CALL');
      later.socket.close();
      assert.deepEqual(await caller.next(), broken(0));
      caller.say(call(1, 'peer/p'));
      await former.received('CALL');
      caller.say(call(2, 'peer/p', 'another network'));
      assert.deepEqual(await caller.next(), broken(2));
    });
  });

  it('let no page take the calls of another page', () =>
    withServer({}, async server => {
      const ann = await listener(server, 'ann', {});
      await listener(server, 'bob', { peers: ['ann', 'page/ann'].map(name => [name, 9]) });
      const [caller, thief] = [await TunnelClient.open(server), await TunnelClient.open(server)];
      caller.say(call(0, 'page/ann'));
      await ann.received('CALL');
      thief.say({ type: 'accept', id: 5, ticket: 'a guess', key: KEY });
      assert.deepEqual(await thief.next(), broken(5));
    }));

  it('limit the unanswered calls to a page', () =>
    withServer({}, async server => {
      await listener(server, 'ann', {});
      const caller = await TunnelClient.open(server);
      for (let id = 0; id <= 128; id++) caller.say(call(id, 'page/ann'));
      assert.deepEqual(await caller.next(), broken(128));
    }));

  it('are offered in the hello, unless they are off', async () => {
    for (const tunnels of [true, false]) {
      await withServer({ tunnels }, async server => {
        const { json } = await request(`${server.url}/rendezvous`);
        assert.equal(json['hasTunnels'], tunnels || undefined);
        const isOpen = await TunnelClient.open(server).then(Boolean, () => false);
        assert.equal(isOpen, tunnels);
      });
    }
  });
});
