import type { WebSocket } from 'ws';
import { FRAME_COST_BYTES, type ServerFrame } from '../../src/runtime/tunnel/frames.ts';
import { Budget } from '../budget.ts';

/** A page pings after two silent seconds, and a hidden one may be slow to do so. */
const SILENCE_MS = 90_000;

/** What is kept for a page that does not read. */
const QUEUED_BYTES_MAX = 16 * 2 ** 20;

/** A page that sends no more than this is never slowed down, so its votes do not wait for the uploads of others. */
const FREE_BYTES = { burst: 128 * 1024, perSecond: 16 * 1024 };

/** Calls, pings and other frames that belong to no tunnel. Above this rate the page is slowed down. */
const OTHER_FRAMES = { burst: 1_000, perSecond: 100 };

/** The websocket that carries the tunnels of one page, with its limits of time, rate and memory. */
export class PageSocket {
  /** The size of the frames that the page has not taken yet. */
  queuedBytes = 0;
  readonly #socket: WebSocket;
  readonly #onQueued: (bytes: number) => void;
  readonly #freeBytes = new Budget(FREE_BYTES, performance.now());
  readonly #otherFrames = new Budget(OTHER_FRAMES, performance.now());
  #heardMs = performance.now();
  #resumeTimer: ReturnType<typeof setTimeout> | undefined;
  #isDestroyed = false;

  /** `onQueued` is called with each change of `queuedBytes`. */
  constructor(socket: WebSocket, onQueued: (bytes: number) => void) {
    this.#socket = socket;
    this.#onQueued = onQueued;
    socket.on('message', () => (this.#heardMs = performance.now()));
    socket.on('ping', data => this.#onPing(data));
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.destroy());
  }

  say(frame: ServerFrame): void {
    this.send(JSON.stringify(frame), () => {});
  }

  /** `onSent` is called when the frame has left the server's memory. */
  send(data: string | Uint8Array, onSent: () => void): void {
    if (this.#isDestroyed) return;
    const bytes = data.length + FRAME_COST_BYTES;
    this.#socket.send(data, () => {
      this.#queue(-bytes);
      onSent();
    });
    this.#queue(bytes);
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
    this.#queue(-this.queuedBytes);
    this.#isDestroyed = true;
    clearTimeout(this.#resumeTimer);
    this.#socket.terminate();
  }

  #onPing(data: Buffer): void {
    const bytes = data.length + FRAME_COST_BYTES;
    this.chargeOther();
    // A copy, because a waiting pong would keep all that was read with its ping in memory.
    this.#socket.pong(new Uint8Array(data), false, () => this.#queue(-bytes));
    this.#queue(bytes);
  }

  #queue(bytes: number): void {
    if (this.#isDestroyed) return;
    this.queuedBytes += bytes;
    this.#onQueued(bytes);
    if (this.queuedBytes > QUEUED_BYTES_MAX) this.destroy();
  }

  /** Stops reading, so that TCP slows the page down. */
  #pause(delayMs: number): void {
    if (delayMs <= 0 || this.#isDestroyed) return;
    this.#socket.pause();
    clearTimeout(this.#resumeTimer);
    this.#resumeTimer = setTimeout(() => this.#socket.resume(), delayMs);
  }
}
