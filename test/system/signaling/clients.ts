import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { createRequire } from 'node:module';
import { connect, type Socket } from 'node:net';
import { json as readJson } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { within } from '../../../scripts/lab/processes.ts';
import {
  startSignaling,
  type SignalingOptions,
  type SignalingServer,
} from '../../../signaling/server.ts';
import { sleep } from '../../support/promises.ts';

const require = createRequire(import.meta.url);
const requireOfPeer = createRequire(require.resolve('peer'));

/** The part of a `ws` websocket that is used here. */
export type WebSocketClient = {
  readonly readyState: number;
  on(event: 'open' | 'close' | 'error', listener: (...args: never[]) => void): void;
  on(event: 'message', listener: (data: { toString(): string }) => void): void;
  send(data: string | Uint8Array): void;
  close(code?: number): void;
  terminate(): void;
  pong(): void;
  /** The connection below, which can stop reading. */
  readonly _socket: { pause(): void; resume(): void };
};
const WebSocketClass = requireOfPeer('ws') as new (
  url: string,
  options?: object,
) => WebSocketClient & { readonly _receiver: object };

/** A server without grace or windows, unless a test asks for them. */
export async function withServer(
  options: Partial<SignalingOptions>,
  test: (server: SignalingServer) => Promise<void>,
): Promise<void> {
  const rendezvous = { graceMs: 0, collectMs: 0, ...options.rendezvous };
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  const server = await startSignaling({ port: 0, onError, ...options, rendezvous });
  try {
    await within('the test', 20_000, test(server));
  } finally {
    await server.close();
  }
  if (errors.length > 0) throw new AggregateError(errors, 'the server failed');
}

/** Stops the server's clock, so that no lease or deadline ends on a slow machine. Returns the function that advances it. */
export function stopClock(t: TestContext): (ms: number) => void {
  let nowMs = performance.now();
  t.mock.method(performance, 'now', () => nowMs);
  return ms => void (nowMs += ms);
}

export type Answer = { readonly status: number; readonly json: Record<string, unknown> };

export async function request(url: string, init: RequestInit = {}): Promise<Answer> {
  const response = await fetch(url, { signal: AbortSignal.timeout(10_000), ...init });
  return { status: response.status, json: (await response.json()) as Answer['json'] };
}

/** Uses `node:http`: with `fetch`, a flood takes more processor time. */
export async function post(server: SignalingServer, body: unknown): Promise<Answer> {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const sent = httpRequest(`${server.url}/rendezvous`, { method: 'POST', agent: false }).end(text);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode!, json: (await readJson(response)) as Answer['json'] };
}

/** A page as the server sees it: a websocket and requests. */
export class Page {
  readonly id: string;
  readonly token: string;
  readonly socket: WebSocketClient;
  readonly messages: Record<string, unknown>[] = [];
  /** Resolves when the websocket is closed, with the code. */
  readonly closed: Promise<number>;
  readonly #server: SignalingServer;
  readonly #onMessage = new Set<() => void>();

  private constructor(
    server: SignalingServer,
    options: { id: string; token: string; url: string },
  ) {
    this.#server = server;
    this.id = options.id;
    this.token = options.token;
    this.socket = new WebSocketClass(options.url);
    this.socket.on('error', () => {});
    this.closed = new Promise(resolve => this.socket.on('close', resolve));
    this.socket.on('message', data => {
      this.messages.push(JSON.parse(data.toString()) as Record<string, unknown>);
      for (const listener of this.#onMessage) listener();
    });
  }

  static async open(server: SignalingServer, id: string, token = `${id}Secret`): Promise<Page> {
    const page = Page.connect(server, { id, token });
    await page.received('OPEN');
    return page;
  }

  /** Opens pages one after the other. */
  static async openAll<Ids extends string[]>(server: SignalingServer, ...ids: Ids) {
    const pages: Page[] = [];
    for (const id of ids) pages.push(await Page.open(server, id));
    return pages as { [Index in keyof Ids]: Page };
  }

  /** Without waiting for an answer. */
  static connect(
    server: SignalingServer,
    { id, token, query = '' }: { id: string; token: string; query?: string },
  ): Page {
    const base = server.url.replace('http:', 'ws:');
    const url = `${base}/peerjs?key=peerjs&id=${id}&token=${token}${query}`;
    return new Page(server, { id, token, url });
  }

  /** The next message of this type, or one that came already. Rejects if the websocket closes. */
  async received(type: string): Promise<Record<string, unknown>> {
    const find = () => this.messages.find(message => message['type'] === type);
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const message = find();
        if (message === undefined) return;
        this.#onMessage.delete(look);
        this.messages.splice(this.messages.indexOf(message), 1);
        resolve(message);
      };
      this.#onMessage.add(look);
      void this.closed.then(code => reject(new Error(`closed (${code}) before ${type}`)));
      look();
    });
  }

  send(message: unknown): void {
    this.socket.send(typeof message === 'string' ? message : JSON.stringify(message));
  }

  async ask(action: string, further: object = {}): Promise<Record<string, unknown>> {
    const { id, token } = this;
    const { json } = await post(this.#server, { network: 'net', id, token, action, ...further });
    return json;
  }

  introduce(holdsStore = false): Promise<Record<string, unknown>> {
    return this.ask('introduce', { holdsStore });
  }
}

/** A bare connection, for what no HTTP client would send. */
export function openSocket(server: SignalingServer): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(server.port, '127.0.0.1', () => resolve(socket));
    socket.once('error', reject);
    socket.on('error', () => {}); // The server may well hang up.
  });
}

/** Asks again until the answer is as it should be; the test's time-out says when it never is. */
export async function until<T>(
  ask: () => T | Promise<T>,
  isGood: (value: T) => boolean,
): Promise<T> {
  for (;;) {
    const value = await ask();
    if (isGood(value)) return value;
    await sleep(10);
  }
}

/** Waits until the server reports these numbers of itself. */
export function untilCounts(
  server: SignalingServer,
  counts: Record<string, number>,
): Promise<unknown> {
  const hasCounts = ({ json }: Answer): boolean =>
    Object.entries(counts).every(([name, count]) => json[name] === count);
  return until(() => request(server.url), hasCounts);
}
