import { expect } from 'chai';
import {
  type InterceptedMessage,
  type InterceptedRequest,
  type Interceptor,
  TabringError,
  type Value,
} from '../../src/index.ts';
import { errorOf, expectCode, tabringCodeOf, tabringErrorOf } from '../support/errors.ts';
import { join, leaveAll, pair } from './rings.ts';

describe('interceptors', function () {
  this.timeout(30_000);
  afterEach(leaveAll);

  it('see a request at both ends, the first that was added as the outermost', async () => {
    const [a, b] = await pair();
    const seen: string[] = [];
    const note =
      (name: string): NonNullable<Interceptor['request']> =>
      async ({ direction, peer, handler, payload }, next) => {
        const other = peer === a.id ? 'a' : 'b';
        seen.push(`${name} ${direction} ${other} ${handler} ${String(payload)}`);
        const reply = await next();
        seen.push(`${name} ${String(reply)}`);
        return reply;
      };
    a.intercept({ request: note('first') });
    a.intercept({ request: note('second') });
    b.intercept({ request: note('there') });
    b.handle('double/1', payload => Number(payload) * 2);
    expect(await a.request(b.id, 21, { handler: 'double/1' })).to.equal(42);
    expect(seen).to.deep.equal([
      'first out b double/1 21',
      'second out b double/1 21',
      'there in a double/1 21',
      'there 42',
      'second 42',
      'first 42',
    ]);
  });

  it('rewrite a request and its reply, answer it themselves, and repeat it elsewhere', async () => {
    const [a, b] = await pair();
    b.handle(payload => `b has ${String(payload)}`);
    a.handle('spare', payload => `a has ${String(payload)}`);
    const stop = a.intercept({
      async request({ peer, payload }, next) {
        if (payload === 'known') return 'from here';
        if (peer !== b.id) return next();
        const reply = await next({ payload: `${String(payload)}!` });
        const spare = await next({ peer: a.id, handler: 'spare' });
        return `${String(reply)}, ${String(spare)}`;
      },
    });
    expect(await a.request(b.id, 'it')).to.equal('b has it!, a has it');
    expect(await a.request(b.id, 'known')).to.equal('from here');
    stop();
    stop();
    expect(await a.request(b.id, 'it')).to.equal('b has it');
  });

  it('refuse a request by throwing, with that here and with its message there', async () => {
    const [a, b] = await pair();
    let count = 0;
    b.handle(() => ++count);
    const refusal = new RangeError('not from here');
    const stop = a.intercept({
      request() {
        throw refusal;
      },
    });
    expect(await errorOf(a.request(b.id, 1))).to.equal(refusal);
    stop();
    b.intercept({
      request({ peer }) {
        throw new RangeError(`not for ${peer === a.id ? 'a' : 'others'}`);
      },
    });
    const { code, message } = await tabringErrorOf(a.request(b.id, 1));
    expect([code, message]).to.deep.equal(['handler-failed', 'not for a']);
    expect(count, 'no handler ran').to.equal(0);
    expect([a.status, b.status]).to.deep.equal(['joined', 'joined']);
  });

  it('have the time of the call, and no more', async () => {
    const [a, b] = await pair();
    b.handle(() => 1);
    a.intercept({ request: () => new Promise<Value>(() => undefined) });
    await expectCode(a.request(b.id, 1, { timeoutMs: 300 }), 'timeout');
    const stopped = new AbortController();
    const call = tabringCodeOf(a.request(b.id, 1, { signal: stopped.signal }));
    stopped.abort();
    expect(await call).to.equal('aborted');
  });

  it('see the handlers of a question to all', async () => {
    const [a, b] = await pair();
    const merge = (x: number, y: number): number => x + y;
    for (const ring of [a, b]) ring.handle('count/1', () => 1, { merge });
    const seen: InterceptedRequest[] = [];
    b.intercept({
      request(request, next) {
        seen.push(request);
        return next();
      },
    });
    expect((await a.ask('how many?', { handler: 'count/1' })).answer).to.equal(2);
    expect(seen).to.deep.equal([
      { direction: 'in', peer: a.id, handler: 'count/1', payload: 'how many?' },
    ]);
  });

  it('see every kind of message, out and in, and rewrite it', async () => {
    const [a, b] = await pair();
    const seen: InterceptedMessage[] = [];
    const appending = (mark: string): Interceptor => ({
      message(message, next) {
        seen.push(message);
        return next({ payload: String(message.payload) + mark });
      },
    });
    a.intercept(appending('!'));
    b.intercept(appending('?'));
    const heard: Value[] = [];
    b.on('message', ({ payload }) => heard.push(payload));
    b.on('broadcast', ({ payload }) => heard.push(payload));
    const room = b.group('room');
    room.on('message', ({ payload }) => heard.push(payload));
    await room.join();
    await a.send(b.id, 'to one');
    expect(await a.broadcast('to all')).to.deep.equal({ reached: 1, unreached: [] });
    expect(await a.group('room').publish('to some')).to.deep.equal({
      delivered: 1,
      undelivered: [],
    });
    expect(heard).to.deep.equal(['to one!?', 'to all!?', 'to some!?']);
    const none = { peer: undefined, group: undefined };
    expect(seen).to.deep.equal([
      { ...none, direction: 'out', kind: 'send', peer: b.id, payload: 'to one' },
      { ...none, direction: 'in', kind: 'send', peer: a.id, payload: 'to one!' },
      { ...none, direction: 'out', kind: 'broadcast', payload: 'to all' },
      { ...none, direction: 'in', kind: 'broadcast', peer: a.id, payload: 'to all!' },
      { ...none, direction: 'out', kind: 'publish', group: 'room', payload: 'to some' },
      { direction: 'in', kind: 'publish', peer: a.id, group: 'room', payload: 'to some!' },
    ]);
  });

  it('keep messages back: going out that is told, coming in only what is thrown is', async () => {
    const [a, b] = await pair();
    const stop = a.intercept({ message: () => undefined });
    await expectCode(a.send(b.id, 1), 'aborted');
    stop();
    const heard: Value[] = [];
    const problems: string[] = [];
    b.on('message', ({ payload }) => heard.push(payload));
    b.on('problem', ({ error }) => problems.push(`${error.code}: ${error.message}`));
    b.intercept({
      message({ payload }, next) {
        if (payload === 'broken') throw new Error('it is broken');
        return payload === 'spam' ? undefined : next();
      },
    });
    for (const payload of ['spam', 'broken', 'hello']) await a.send(b.id, payload);
    expect(heard).to.deep.equal(['hello']);
    expect(problems).to.deep.equal([
      'handler-failed: an interceptor refused a message: it is broken',
    ]);
  });

  it('reject a message that fails, whatever the interceptor makes of it', async () => {
    const [a] = await pair();
    const swallowed: unknown[] = [];
    a.intercept({
      async message(_message, next) {
        await next().catch((error: unknown) => swallowed.push(error));
      },
    });
    const invalid = undefined as unknown as Value;
    await expectCode(a.send(a.id, invalid), 'invalid-argument');
    expect(swallowed).to.have.length(1);
  });

  it('are functions, one at least', async () => {
    const ring = await join();
    for (const wrong of [undefined, null, {}, { request: 1 }, { message: () => 0, request: 'x' }]) {
      const add = (): unknown => ring.intercept(wrong as unknown as Interceptor);
      expect(add, JSON.stringify(wrong)).to.throw(TabringError, 'request(request, next)');
    }
  });
});
