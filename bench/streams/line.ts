import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { once } from 'node:events';
import type { Page } from 'playwright-core';

/** A router drops what would wait longer. */
const QUEUE_MS_MAX = 100;
const HEADER_BYTES = 28;

/** The line of one viewer: a UDP relay that delays, loses and limits its WebRTC packets. */
export class Line {
  /** In each direction. */
  delayMs = 0;
  /** In each direction. */
  lossRatio = 0;
  downKbps = Infinity;
  droppedCount = 0;
  readonly #sockets = new Set<Socket>();
  #freeAtMs = 0;

  /** Serves the page's `useRelay` until the page closes. */
  async serve(page: Page): Promise<void> {
    page.once('close', () => this.close());
    await page.exposeFunction('relayPortFor', (address: string, port: number) =>
      this.#open(address, port),
    );
  }

  close(): void {
    for (const socket of this.#sockets) socket.close();
    this.#sockets.clear();
  }

  /** Binding to the candidate's address fails unless it is this machine's, so nothing leaves it. */
  async #open(address: string, port: number): Promise<number> {
    const [near, far] = await Promise.all([this.#bind(address), this.#bind(address)]);
    let viewer: RemoteInfo | undefined;
    near.on('message', (packet, from) => {
      viewer = from;
      this.#pass(0, far, () => far.send(packet, port, address));
    });
    far.on('message', packet => {
      const nowMs = performance.now();
      const queuedMs = Math.max(0, this.#freeAtMs - nowMs);
      if (queuedMs > QUEUE_MS_MAX) return void this.droppedCount++;
      this.#freeAtMs = nowMs + queuedMs + (8 * (packet.length + HEADER_BYTES)) / this.downKbps;
      this.#pass(
        this.#freeAtMs - nowMs,
        near,
        () => viewer && near.send(packet, viewer.port, viewer.address),
      );
    });
    return near.address().port;
  }

  async #bind(address: string): Promise<Socket> {
    const socket = createSocket('udp4').bind(0, address);
    this.#sockets.add(socket);
    await once(socket, 'listening');
    return socket;
  }

  #pass(queuedMs: number, socket: Socket, send: () => void): void {
    if (Math.random() < this.lossRatio) return void this.droppedCount++;
    const delayMs = queuedMs + this.delayMs;
    if (delayMs < 1) return send();
    setTimeout(() => this.#sockets.has(socket) && send(), delayMs);
  }
}
