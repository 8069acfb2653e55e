import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';

export const TRIP_MS = 150;

/** In bytes per millisecond: 1.6 Mbit/s and 750 kbit/s. */
const RATES = { down: 200, up: 94 };

const SEGMENT_BYTES = 2_920;

/** One direction of a line. Its connections take turns, a segment at a time. Null ends a connection. */
class Direction {
  bytes = 0;
  readonly #rate: number;
  readonly #queues = new Map<Socket, (Buffer | null)[]>();
  #delivered: Promise<void> = Promise.resolve();
  #isSending = false;

  constructor(rate: number) {
    this.#rate = rate;
  }

  carry(from: Socket, to: Socket): void {
    from.on('data', (chunk: Buffer) => {
      for (let at = 0; at < chunk.length; at += SEGMENT_BYTES) {
        this.#add(to, chunk.subarray(at, at + SEGMENT_BYTES));
      }
    });
    from.on('close', () => this.#add(to, null));
  }

  #add(to: Socket, segment: Buffer | null): void {
    const queue = this.#queues.get(to) ?? [];
    queue.push(segment);
    this.#queues.set(to, queue);
    if (!this.#isSending) void this.#send();
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    let sentMs = performance.now();
    // A queue that is set again comes last in the same loop.
    for (const [to, queue] of this.#queues) {
      const segment = queue.shift() ?? null;
      this.#queues.delete(to);
      if (queue.length > 0) this.#queues.set(to, queue);
      sentMs += (segment?.length ?? 0) / this.#rate;
      const arrivalMs = sentMs + TRIP_MS / 2;
      this.#delivered = this.#delivered.then(async () => {
        await until(arrivalMs);
        this.bytes += segment?.length ?? 0;
        if (segment) to.write(segment);
        else to.end();
      });
      await until(sentMs);
    }
    this.#isSending = false;
  }
}

async function until(dueMs: number): Promise<void> {
  const leftMs = dueMs - performance.now();
  if (leftMs >= 1) await wait(leftMs);
}

/** A proxy that stands for one phone's line. A new connection costs a round trip, and there is no slow start. */
export class MobileLine {
  /** New connections have neither delay nor limit. */
  isFast = false;
  isCut = false;
  readonly #down = new Direction(RATES.down);
  readonly #up = new Direction(RATES.up);
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true });

  /** In both directions, with those of TLS. */
  get bytes(): number {
    return this.#down.bytes + this.#up.bytes;
  }

  /** Resolves to its own port. */
  async open(port: number): Promise<number> {
    this.#server.on('connection', near => void this.#accept(near, port));
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  dropConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  close(): void {
    this.dropConnections();
    this.#server.close();
  }

  async #accept(near: Socket, port: number): Promise<void> {
    if (this.isCut) return void near.destroy();
    const far = connect({ host: '127.0.0.1', port, noDelay: true });
    // A browser that ends resets its connections, and `close` follows.
    for (const socket of [near, far]) this.#sockets.add(socket.on('error', () => {}));
    if (this.isFast) return void near.pipe(far).pipe(near);
    await wait(TRIP_MS);
    this.#up.carry(near, far);
    this.#down.carry(far, near);
  }
}
