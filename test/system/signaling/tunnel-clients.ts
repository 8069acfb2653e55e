import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { WebSocket } from 'ws';
import type { SignalingServer } from '../../../signaling/server.ts';
import type { IncomingCall } from '../../../src/runtime/tunnel/frames.ts';
import { Page } from './clients.ts';

export const KEY = 'ab'.repeat(32);

/** A websocket for tunnels. Text frames are parsed, and binary ones become `{ type: 'data', id, body }`. */
export class TunnelClient {
  readonly secret = randomUUID();
  readonly socket: WebSocket;
  readonly closed: Promise<unknown>;
  readonly #frames: Record<string, unknown>[] = [];
  readonly #events = new EventEmitter();

  private constructor(server: SignalingServer) {
    this.socket = new WebSocket(`${server.url.replace('http:', 'ws:')}/tunnel?${this.secret}`);
    this.socket.on('error', () => {}); // The server may hang up.
    this.closed = new Promise(resolve => this.socket.on('close', resolve));
    this.socket.on('message', (data: Buffer, isBinary) => {
      this.#frames.push(
        isBinary
          ? { type: 'data', id: data.readUInt32BE(0), body: data.subarray(4).toString('latin1') }
          : (JSON.parse(data.toString()) as Record<string, unknown>),
      );
      this.#events.emit('frame');
    });
  }

  static async open(server: SignalingServer): Promise<TunnelClient> {
    const client = new TunnelClient(server);
    await once(client.socket, 'open');
    return client;
  }

  say(frame: object): void {
    this.socket.send(JSON.stringify(frame));
  }

  /** Resolves when the frame has left this process, and answers have been read. */
  write(id: number, body: string): Promise<unknown> {
    const frame = Buffer.from(`    ${body}`, 'latin1');
    frame.writeUInt32BE(id);
    return new Promise(resolve => this.socket.send(frame, () => setImmediate(resolve)));
  }

  async next(): Promise<Record<string, unknown>> {
    while (this.#frames.length === 0) await once(this.#events, 'frame');
    return this.#frames.shift()!;
  }
}

/** A page whose names the server has taken. */
export async function listener(server: SignalingServer, id: string, payload: object) {
  const page = await Page.open(server, id);
  page.send({ type: 'LISTEN', payload: { network: 'net', peers: [], ...payload } });
  page.send({ type: 'HEARTBEAT' });
  await page.received('HEARTBEAT');
  return page;
}

type Ends = { readonly caller: TunnelClient; readonly called: TunnelClient; readonly page: Page };

/** Opens a tunnel to a page. The caller numbers it `id`, and the called page `id + 1000`. */
export async function openTunnel({ caller, called, page }: Ends, id: number, network = 'net') {
  caller.say({ type: 'call', id, network, to: `page/${page.id}`, key: KEY });
  const { ticket } = (await page.received('CALL'))['payload'] as IncomingCall;
  called.say({ type: 'accept', id: id + 1000, ticket, key: KEY });
  return caller.next();
}

/** Two websockets with tunnels between them, which the caller numbers from 0. */
export async function pairOf(server: SignalingServer, network: string, tunnelCount = 1) {
  const page = await listener(server, network, { network });
  const ends = {
    page,
    caller: await TunnelClient.open(server),
    called: await TunnelClient.open(server),
  };
  for (let id = 0; id < tunnelCount; id++) await openTunnel(ends, id, network);
  return ends;
}
