import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import type { ServerFrame } from '../../src/runtime/tunnel/frames.ts';
import { Budget } from '../budget.ts';
import { CountedSocket } from '../counted-socket.ts';
import type { Holding } from '../holdings.ts';

/** A page pings after two silent seconds, and a hidden one may be slow to do so. */
const SILENCE_MS = 90_000;

/** A page that sends no more than this is never slowed down, so its votes do not wait for the uploads of others. */
const FREE_BYTES = { burst: 128 * 1024, perSecond: 16 * 1024 };

/** Calls, pings and other frames that belong to no tunnel. Above this rate the page is slowed down. */
const OTHER_FRAMES = { burst: 1_000, perSecond: 100 };

/** The websocket that carries the tunnels of one page, with its limits of time and rate. */
export class PageSocket {
  readonly #socket: CountedSocket;
  readonly #freeBytes = new Budget(FREE_BYTES, performance.now());
  readonly #otherFrames = new Budget(OTHER_FRAMES, performance.now());
  #heardMs = performance.now();
  #resumeTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(socket: WebSocket, stream: Duplex) {
    this.#socket = new CountedSocket(socket, stream);
    socket.on('message', () => (this.#heardMs = performance.now()));
    socket.on('ping', () => this.chargeOther());
    socket.on('pong', () => this.chargeOther());
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.destroy());
  }

  get holding(): Holding {
    return this.#socket.holding;
  }

  say(frame: ServerFrame): void {
    this.#socket.send(JSON.stringify(frame));
  }

  /** `onSent` is called when the frame has left the server's memory. */
  send(data: Uint8Array, onSent: () => void): void {
    this.#socket.send(data, onSent);
  }

  /** Charges a frame of a tunnel to the budgets that it shares with other pages. */
  charge(bytes: number, shared: readonly Budget[]): void {
    const nowMs = performance.now();
    if (this.#freeBytes.take(bytes, nowMs)) return;
    this.#pause(Math.max(...shared.map(budget => budget.borrow(bytes, nowMs))));
  }

  /** Charges a frame that belongs to no tunnel. */
  chargeOther(): void {
    this.#pause(this.#otherFrames.borrow(1, performance.now()));
  }

  checkTime(nowMs: number): void {
    if (nowMs - this.#heardMs > SILENCE_MS) this.destroy();
  }

  destroy(): void {
    clearTimeout(this.#resumeTimer);
    this.#socket.terminate();
  }

  /** Stops reading, so that TCP slows the page down. */
  #pause(delayMs: number): void {
    if (delayMs <= 0 || this.holding.isEnded) return;
    this.#socket.pause();
    clearTimeout(this.#resumeTimer);
    this.#resumeTimer = setTimeout(() => this.#socket.resume(), delayMs);
  }
}
