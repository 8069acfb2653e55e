import type { Environment } from '../../../index.ts';
import { FRAME_BYTES_MAX } from '../channels/base-channel.ts';
import type { PieceFrame } from './frames.ts';

/** A frame up to this size is sent at once. */
export const SMALL_BYTES: number = 16 * 1_024;
const PIECE_BYTES = SMALL_BYTES;
/** About as long as a small frame waits behind pieces. */
const QUEUE_MS = 500;
const WINDOW_COUNT_MIN = 2;
const WINDOW_COUNT_MAX = 128;

/**
 * Carries the large frames of one link in pieces, so that small frames can pass them. The buffers of a network hide how
 * much is unsent. So the receiver acknowledges each piece, and the sender has only as many under way as the line has
 * lately carried in `QUEUE_MS`.
 */
export class Pieces {
  /** Since when the sender waits for an acknowledgement; Infinity if it does not. */
  waitingMs = Infinity;
  readonly #clock: Pick<Environment, 'now'>;
  readonly #send: (frame: PieceFrame) => void;
  /** The frame that is being sent, then the others from small to large, and then those of files. */
  readonly #queue: { rest: Uint8Array; rank: number; onSent(): void }[] = [];
  #openCount = 0;
  #acknowledgedMs: number[] = [];
  #received: Uint8Array | null = null;
  #receivedCount = 0;

  constructor(clock: Pick<Environment, 'now'>, send: (frame: PieceFrame) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Resolves when the last piece is sent, or `stop` is called. All other frames pass one that `isFile`. */
  send(frame: Uint8Array, isFile = false): Promise<void> {
    const rank = isFile ? Infinity : frame.length;
    return new Promise(onSent => {
      const at = this.#queue.findIndex((other, i) => i > 0 && other.rank > rank);
      this.#queue.splice(at < 0 ? Infinity : at, 0, { rest: frame, rank, onSent });
      this.#advance();
    });
  }

  /** A complete frame, `'more'`, or `'invalid'`. */
  take(frame: PieceFrame): Uint8Array | 'more' | 'invalid' {
    if (frame.type === 'got') {
      if (this.#openCount === 0) return 'more';
      const nowMs = this.#clock.now();
      this.#acknowledgedMs = [...this.#acknowledgedMs.slice(-WINDOW_COUNT_MAX), nowMs];
      this.waitingMs = --this.#openCount > 0 ? nowMs : Infinity;
      this.#advance();
      return 'more';
    }
    const { bytes, restCount } = frame;
    const leftCount = bytes.length + restCount;
    if (leftCount > FRAME_BYTES_MAX) return 'invalid';
    const whole = (this.#received ??= new Uint8Array(leftCount));
    if (this.#receivedCount + leftCount !== whole.length) return 'invalid';
    whole.set(bytes, this.#receivedCount);
    this.#receivedCount += bytes.length;
    this.#send({ type: 'got' });
    if (restCount > 0) return 'more';
    this.#received = null;
    this.#receivedCount = 0;
    return whole;
  }

  stop(): void {
    for (const { onSent } of this.#queue.splice(0)) onSent();
  }

  #advance(): void {
    const nowMs = this.#clock.now();
    const carried = this.#acknowledgedMs.filter(atMs => nowMs - atMs < QUEUE_MS);
    while (this.#openCount < WINDOW_COUNT_MIN + carried.length) {
      const next = this.#queue[0];
      if (!next) break;

      const bytes = next.rest.slice(0, PIECE_BYTES);
      next.rest = next.rest.subarray(PIECE_BYTES);
      if (this.#openCount++ === 0) this.waitingMs = nowMs;
      this.#send({ type: 'piece', bytes, restCount: next.rest.length });
      if (next.rest.length === 0) this.#queue.shift()?.onSent();
    }
  }
}
