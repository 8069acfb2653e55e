import type { Channel } from './channel.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { ChunkJoiner, chunksOf } from './chunks.ts';

/** The frame limit of a link that has not proved its device. */
export const UNPROVED_FRAME_BYTES_MAX: number = 4 * 1024;
/** The frame limit of a proved link, and of every client. */
export const FRAME_BYTES_MAX: number = 2 * 1024 * 1024;
/** A channel closes when more than this waits for the network, or for `listen`. */
export const UNSENT_BYTES_MAX: number = 8 * 1024 * 1024;

/** What all kinds of channel share: chunks, the limits, the frames before `listen`, and closing once. */
export abstract class BaseChannel implements Channel {
  abstract readonly kind: Channel['kind'];
  abstract readonly binding: string;
  abstract readonly unsentBytes: number;

  readonly #joiner = new ChunkJoiner();
  #frameBytesMax: number;
  #early: Uint8Array[] = [];
  #earlyBytes = 0;
  #listener: {
    onFrame: (frame: Uint8Array) => void;
    onClose: () => void;
    onProgress: () => void;
  } | null = null;
  #isClosed = false;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  get frameBytesMax(): number {
    return this.#frameBytesMax;
  }

  set frameBytesMax(bytes: number) {
    this.#frameBytesMax = bytes;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  send(frame: Uint8Array): void {
    if (this.#isClosed) return;
    if (this.unsentBytes + frame.length > UNSENT_BYTES_MAX) this.close();
    else for (const chunk of chunksOf(frame)) this.write(chunk);
  }

  listen(
    onFrame: (frame: Uint8Array) => void,
    onClose: () => void,
    onProgress = (): void => {},
  ): void {
    const wasClosed = this.#isClosed;
    this.#listener = { onFrame, onClose, onProgress };
    // `close` empties the list, so a listener that closes the channel gets no further frame.
    for (let frame; (frame = this.#early.shift());) onFrame(frame);
    if (wasClosed) inMicrotask(onClose);
  }

  close(): void {
    this.#early = [];
    this.ended();
  }

  /** Takes a message from the transport. */
  protected received(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    const frame = this.#joiner.take(chunk, this.#frameBytesMax);
    if (frame === 'invalid') this.ended();
    else if (frame === 'more') this.#listener?.onProgress();
    else if (this.#listener) this.#listener.onFrame(frame);
    else {
      // Each frame counts for at least 64 bytes, so that empty frames cannot fill the memory.
      this.#earlyBytes += Math.max(frame.length, 64);
      if (this.#earlyBytes > UNSENT_BYTES_MAX) this.close();
      else this.#early.push(frame);
    }
  }

  /** Closes the channel, but keeps the frames that wait for `listen`. */
  protected ended(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.release();
    if (this.#listener) inMicrotask(this.#listener.onClose);
  }

  /** Hands a message to the transport, which may keep its memory. */
  protected abstract write(chunk: Uint8Array<ArrayBuffer>): void;

  /** Sends what is unsent if it can, and closes the transport. Called once. */
  protected abstract release(): void;
}
