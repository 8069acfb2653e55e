import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

/** A proxy between one page and its server, which counts what passes. */
export class Line {
  /** In each direction. Without it, requests that a page sends together would look like a chain. */
  delayMs = 50;
  upBytes = 0;
  downBytes = 0;
  /** The longest chain of a message to the server, an answer, a message after that answer, and so on. */
  tripCount = 0;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true });

  /** Resolves to the address for the page. */
  async open(port: number): Promise<string> {
    this.#server.on('connection', near => {
      const far = connect({ host: '127.0.0.1', port, noDelay: true });
      let answered = 0;
      this.#pass(near, far, ({ length }) => {
        const trip = this.tripCount + 1;
        this.upBytes += length;
        return () => (answered = trip);
      });
      this.#pass(far, near, ({ length }) => {
        const trip = answered;
        this.downBytes += length;
        return () => (this.tripCount = Math.max(this.tripCount, trip));
      });
    });
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }

  /** The result of `onSent` is called when the bytes arrive. */
  #pass(from: Socket, to: Socket, onSent: (bytes: Buffer) => () => void): void {
    this.#sockets.add(from);
    from.on('data', (bytes: Buffer) => {
      const onArrived = onSent(bytes);
      setTimeout(() => {
        onArrived();
        to.write(bytes);
      }, this.delayMs);
    });
    from.on('error', () => {}); // A browser that ends resets its connections, and `close` follows.
    from.on('close', () => setTimeout(() => to.end(), this.delayMs));
  }
}
