import { expect } from 'chai';
import type { Clock } from '../../../src/runtime/clock.ts';
import { KeyExchange } from '../../../src/runtime/tunnel/cipher.ts';
import { PageTunnels, tunnelPart } from '../../../src/runtime/tunnel/page-tunnels.ts';
import type { TunnelPort } from '../../../src/runtime/tunnel/tunnel-port.ts';

/** A websocket that is open at once, and whose server is the test. */
class Socket extends EventTarget {
  static readonly OPEN = 1;
  static all: Socket[] = [];
  readonly sent: unknown[] = [];
  readyState = 1;

  constructor() {
    super();
    Socket.all.push(this);
  }

  send(data: unknown): void {
    this.sent.push(data);
  }

  close(): void {
    this.readyState = 3;
  }

  say(frame: object): void {
    this.dispatchEvent(Object.assign(new Event('message'), { data: JSON.stringify(frame) }));
  }
}

class SteppedClock implements Clock {
  readonly #alarms = new Map<() => void, number>();
  #nowMs = 0;

  now(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    this.#alarms.set(callback, this.#nowMs + delayMs);
    return () => this.#alarms.delete(callback);
  }

  advance(ms: number): void {
    this.#nowMs += ms;
    for (const [callback, dueMs] of this.#alarms) {
      if (dueMs <= this.#nowMs && this.#alarms.delete(callback)) callback();
    }
  }
}

const nextTask = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

/** A page with one open tunnel. */
async function setUp() {
  await tunnelPart.load();
  Socket.all = [];
  const clock = new SteppedClock();
  const tunnels = new PageTunnels({ url: 'http://server', network: 'net', clock });
  tunnels.isOffered = true;
  const call = (): Promise<TunnelPort | null> =>
    tunnels.call('peer/other', port => port, new AbortController().signal).catch(() => null);
  const opening = call();
  await nextTask();
  const socket = Socket.all[0]!;
  socket.say({ type: 'accept', id: 0, key: new KeyExchange().key });
  const ends: string[] = [];
  (await opening)!.onClose = end => ends.push(end);
  return { clock, call, socket, ends };
}

describe('the websocket of tunnels', () => {
  const original = globalThis.WebSocket;
  before(() => void Reflect.set(globalThis, 'WebSocket', Socket));
  after(() => void Reflect.set(globalThis, 'WebSocket', original));

  it('is replaced a second after a call without any answer, and given up later', async () => {
    const { clock, call, ends } = await setUp();
    const unanswered = call();
    await nextTask();
    clock.advance(1_000);
    expect(await unanswered).to.equal(null);
    void call();
    await nextTask();
    expect([Socket.all.length, ends]).to.deep.equal([2, []]);
    for (let count = 0; count < 8; count++) clock.advance(1_000);
    expect(ends).to.deep.equal(['failed']);
  });

  it('is called at once behind TLS without ICE servers, and otherwise after a head start', async () => {
    const isCalledAtOnce = async (url: string, hasIceServers: boolean): Promise<boolean> => {
      const clock = new SteppedClock();
      const tunnels = Object.assign(new PageTunnels({ url, network: 'net', clock }), {
        hasIceServers,
      });
      const [direct, tunnel] = [new Promise<never>(() => {}), { close() {} }];
      let isCalled = false;
      const call = async () => ((isCalled = true), tunnel);
      const first = tunnels.race(direct, call, new AbortController().signal);
      clock.advance(0);
      await nextTask();
      const isEarly = isCalled;
      clock.advance(700);
      expect(await first).to.equal(tunnel);
      return isEarly;
    };
    expect(await isCalledAtOnce('https://server', false)).to.equal(true);
    expect(await isCalledAtOnce('https://server', true)).to.equal(false);
    expect(await isCalledAtOnce('http://server', false)).to.equal(false);
  });

  it('stays if the server answers, and only the called page is silent', async () => {
    const { clock, call, socket } = await setUp();
    void call();
    await nextTask();
    socket.say({ type: 'pong' });
    clock.advance(1_000);
    void call();
    await nextTask();
    expect(Socket.all).to.have.length(1);
  });
});
