import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { WebSocketServer, type WebSocket } from 'ws';
import { encode } from '../../src/core/kernel/codec.ts';
import {
  parseTabFrame,
  REQUEST_BYTES_MAX,
  REQUEST_COUNT_MAX,
  VaultRefusal,
  type Hello,
  type ServerFrame,
  type TabFrame,
} from '../../src/runtime/vault/frames.ts';
import type {
  Attendee,
  Creations,
  VaultServer,
} from '../../src/runtime/vault/server/vault-server.ts';
import type { Incidents } from '../metrics.ts';
import type { Vaults } from './vaults.ts';

const HELLO_MS = 5_000;
const SILENCE_MS = 60_000;
/** How long a refused tab has to read its refusal. */
const CLOSE_MS = 1_000;
/** How long a stopping server waits to deliver its last answers. */
const FINISH_MS = 3_000;

/** A runner's requests of an earlier term may still be under way, so the server allows more than a runner sends. */
const PENDING_COUNT_MAX = 4 * REQUEST_COUNT_MAX;

/** The frames in memory for one connection. The answers to `REQUEST_COUNT_MAX` reads fit. */
const CONNECTION_BYTES_MAX = 6 * 2 ** 20;
/** Above this sum for all connections, those with requests under way are not read. */
const PAUSE_BYTES = 4 * 2 ** 20;
/** Above this sum, the connection that holds the most is closed. */
const TOTAL_BYTES_MAX = 32 * 2 ** 20;
/** Even a tiny frame takes some objects, so each counts this much more. */
const FRAME_COST_BYTES = 1_024;
/** The longest header of a websocket frame. */
const ENVELOPE_BYTES = 14;

type Options = {
  readonly vaults: Vaults | null;
  readonly connectionCountMax: number;
  readonly incidents: Incidents;
};

type Shared = Options & { readonly connections: Set<Connection>; heldBytes: number };

/** The websockets of the vaults, with their limits of time and memory. */
export class VaultSockets {
  readonly #shared: Shared;
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: REQUEST_BYTES_MAX,
    autoPong: false, // Its unread pongs would bypass the limit of memory.
  });

  constructor(options: Options) {
    this.#shared = { ...options, connections: new Set(), heldBytes: 0 };
  }

  upgrade(request: IncomingMessage, stream: Duplex, head: Buffer, creations?: Creations): void {
    const { connections, connectionCountMax } = this.#shared;
    this.#server.handleUpgrade(request, stream, head, socket => {
      const connection = new Connection(socket, stream, this.#shared, creations);
      connections.add(connection);
      if (connections.size <= connectionCountMax) return;
      connection.refuse('failed', 'the server has reached its connection limit');
    });
  }

  /** Ends the connections whose time is up. */
  sweep(nowMs: number): void {
    for (const connection of this.#shared.connections) connection.checkTime(nowMs);
  }

  dismiss(network: string): void {
    for (const connection of this.#shared.connections) {
      if (connection.network === network) connection.destroy();
    }
  }

  /** Answers the requests under way, takes no further ones, and closes all connections. */
  async close(): Promise<void> {
    this.#server.close();
    const connections = [...this.#shared.connections];
    const timer = setTimeout(() => connections.forEach(one => one.destroy()), FINISH_MS);
    await Promise.all(connections.map(one => one.finish()));
    clearTimeout(timer);
  }
}

class Connection {
  /** Null before the hello. */
  network: string | null = null;
  readonly #socket: WebSocket;
  readonly #shared: Shared;
  readonly #creations: Creations | undefined;
  /** Null before the hello. Later frames wait for it, in order. */
  #admitted: Promise<{ readonly server: VaultServer; readonly tab: Attendee }> | null = null;
  #leave = (): void => {};
  #isEnded = false;
  #isFinishing = false;
  #deadlineMs = performance.now() + HELLO_MS;
  #pendingCount = 0;
  /** The size of the frames that are partly received, being carried out, or not yet sent. */
  #heldBytes = 0;
  #partialBytes = 0;

  constructor(socket: WebSocket, stream: Duplex, shared: Shared, creations?: Creations) {
    this.#creations = creations;
    this.#socket = socket;
    this.#shared = shared;
    stream.prependListener('data', ({ length }: Buffer) => {
      // On a slow line a blob takes long, so each part of it is a sign of life.
      if (this.#admitted && !this.#isEnded) this.#deadlineMs = performance.now() + SILENCE_MS;
      this.#holdPartial(length);
    });
    socket.on('message', (data: Buffer) => this.#onMessage(data));
    socket.on('ping', data => this.#onPing(data));
    socket.on('pong', data => this.#onWhole(data));
    // For an oversized or invalid frame, `ws` has already sent the reason as a close code.
    socket.on('error', () => this.#end());
    socket.on('close', () => this.destroy());
  }

  checkTime(nowMs: number): void {
    if (nowMs < this.#deadlineMs) return;
    if (this.#isEnded) this.destroy();
    else {
      this.refuse(
        'failed',
        this.#admitted ? 'the tab was silent for too long' : 'the hello did not arrive in time',
      );
    }
  }

  refuse(code: VaultRefusal['code'], message: string): void {
    this.#send({ type: 'refused', id: null, code, message });
    this.#close();
  }

  /** Resolves when the requests under way are answered, and the tab has confirmed the end. */
  async finish(): Promise<void> {
    if (this.#pendingCount === 0 || this.#isEnded) return this.destroy();
    this.#isFinishing = true;
    await new Promise(resolve => this.#socket.once('close', resolve));
  }

  destroy(): void {
    if (this.#shared.connections.delete(this)) this.#shared.heldBytes -= this.#heldBytes;
    this.#socket.terminate();
    this.#end();
  }

  #close(): void {
    this.#socket.close();
    this.#end();
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#deadlineMs = performance.now() + CLOSE_MS;
    this.#leave();
  }

  #onWhole(frame: Buffer): void {
    this.#holdPartial(-Math.min(this.#partialBytes, frame.length + ENVELOPE_BYTES));
  }

  #onPing(data: Buffer): void {
    this.#onWhole(data);
    const bytes = data.length + FRAME_COST_BYTES;
    // A copy, because a waiting pong would keep all that was read with its ping in memory.
    this.#socket.pong(new Uint8Array(data), false, () => this.#hold(-bytes));
    this.#hold(bytes);
  }

  #onMessage(data: Buffer): void {
    this.#onWhole(data);
    if (this.#isEnded || this.#isFinishing) return;
    this.#deadlineMs = performance.now() + SILENCE_MS;
    const frame = parseTabFrame(data);
    if (!frame) {
      return this.refuse('malformed', 'the frame is malformed, or its record is too large');
    }
    if (frame.type === 'hello' && !this.#admitted) return this.#onHello(frame);
    this.#receive(frame, data.length + FRAME_COST_BYTES).catch(error => this.#fail(error));
  }

  #onHello(hello: Hello): void {
    const { vaults } = this.#shared;
    this.network = hello.network;
    if (!vaults) {
      return this.refuse(
        'no-vaults',
        'the signaling server offers no vaults: start it with --vaults DIR',
      );
    }
    const tab: Attendee = {
      ...hello,
      creations: this.#creations,
      send: frame => this.#send(frame),
      close: () => this.#close(),
    };
    const left = new Promise<void>(resolve => (this.#leave = resolve));
    this.#admitted = new Promise(admit => {
      const attend = (server: VaultServer): Promise<void> => {
        admit({ server, tab });
        return left;
      };
      vaults.visit(hello, tab, attend).catch(error => this.#fail(error));
    });
  }

  async #receive(frame: TabFrame, bytes: number): Promise<void> {
    if (!this.#admitted || frame.type === 'hello') {
      return this.refuse('malformed', 'the first frame, and no other, must be a hello');
    }
    // After a stalled line many renewals arrive at once, so only requests are counted.
    const count = 'id' in frame ? 1 : 0;
    this.#pendingCount += count;
    if (this.#pendingCount > PENDING_COUNT_MAX) {
      return this.refuse('malformed', 'too many requests are under way');
    }
    this.#hold(bytes);
    if (count > 0 && this.#shared.heldBytes > PAUSE_BYTES) this.#socket.pause();
    const { server, tab } = await this.#admitted;
    if (!this.#isEnded) await server.receive(tab, frame);
    this.#hold(-bytes);
    this.#pendingCount -= count;
    if (this.#pendingCount > 0) return;
    this.#socket.resume();
    if (this.#isFinishing) this.#socket.close();
  }

  #send(frame: ServerFrame): void {
    if (this.#isEnded) return;
    // A change of the runner is no incident.
    if (frame.type === 'refused' && frame.code !== 'superseded') {
      this.#shared.incidents.refusal(`vault-${frame.code.replace('vault-', '')}`, frame.message);
    }
    const data = encode(frame);
    const bytes = data.length + FRAME_COST_BYTES;
    // A failed write also closes the socket.
    this.#socket.send(data, () => this.#hold(-bytes));
    this.#hold(bytes);
  }

  #fail(error: unknown): void {
    if (error instanceof VaultRefusal) return this.refuse(error.code, error.message);
    this.#shared.incidents.error(error);
    this.refuse('failed', 'internal server error');
  }

  #holdPartial(bytes: number): void {
    this.#partialBytes += bytes;
    this.#hold(bytes);
  }

  #hold(bytes: number): void {
    const shared = this.#shared;
    if (!shared.connections.has(this)) return;
    this.#heldBytes += bytes;
    shared.heldBytes += bytes;
    if (this.#heldBytes > CONNECTION_BYTES_MAX) this.destroy();
    if (shared.heldBytes <= TOTAL_BYTES_MAX) return;
    [...shared.connections].reduce((a, b) => (b.#heldBytes > a.#heldBytes ? b : a)).destroy();
  }
}
