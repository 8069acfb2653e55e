import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import type { Line } from './in-page/line.ts';

/** One person's way to the signaling server: a TCP relay on loopback, which can be cut and slowed down. */
export class Relay {
  readonly #server = createServer({ noDelay: true }, socket => this.#accept(socket));
  readonly #target: URL;
  readonly #sockets = new Set<Socket>();
  #line: Pick<Line, 'isOnline' | 'delayMs'> = { isOnline: true, delayMs: 0 };

  private constructor(target: string) {
    this.#target = new URL(target);
  }

  static async start(target: string): Promise<Relay> {
    const relay = new Relay(target);
    await once(relay.#server.listen(0, '127.0.0.1').unref(), 'listening');
    return relay;
  }

  /** The address that pages get as `signaling`. */
  get url(): string {
    const { port } = this.#server.address() as AddressInfo;
    return `http://127.0.0.1:${port}${this.#target.pathname}`;
  }

  apply(line: Pick<Line, 'isOnline' | 'delayMs'>): void {
    this.#line = line;
    if (!line.isOnline) for (const socket of this.#sockets) socket.destroy();
  }

  async close(): Promise<void> {
    this.apply({ isOnline: false, delayMs: 0 });
    await new Promise(resolve => this.#server.close(resolve));
  }

  #accept(page: Socket): void {
    if (!this.#line.isOnline) return void page.destroy();
    const { hostname: host, port } = this.#target;
    const server = connect({ host, port: Number(port), noDelay: true });
    this.#forward(page, server);
    this.#forward(server, page);
  }

  #forward(from: Socket, to: Socket): void {
    let passed = Promise.resolve();
    const pass = (step: () => void): void => {
      const { delayMs } = this.#line;
      const due = delayMs > 0 && new Promise(resolve => setTimeout(resolve, delayMs).unref());
      passed = Promise.all([passed, due]).then(step);
    };
    this.#sockets.add(from);
    from.on('data', chunk =>
      pass(() => {
        if (to.writable) to.write(chunk);
      }),
    );
    from.on('error', () => {}); // `close` follows, and the other end learns of that.
    from.on('close', () => {
      this.#sockets.delete(from);
      pass(() => to.end());
    });
  }
}
