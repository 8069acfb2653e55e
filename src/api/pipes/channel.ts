import type { EndReason, Frame } from './frames.ts';

export interface ChannelPorts {
  /** Whether this side opens the pipe. */
  readonly isOpener: boolean;
  send(frame: Frame): void;
  /** Frees the channel's number for another pipe. */
  release(): void;
}

/**
 * The use of a channel by one pipe.
 *
 * Invariants:
 * 1. The opener sends nothing but `open` before the answer, because later frames may take another way.
 * 2. Each side of an accepted pipe sends exactly one `end`, and nothing after it.
 * 3. The channel is released only when no more frames of this pipe can arrive.
 */
export class Channel {
  /** Called with each frame, or with null for a malformed one. It must answer an `end` by calling `end`. */
  onFrame: ((frame: Frame | null) => void) | null = null;
  /** Called when the link has ended. */
  onLost: (() => void) | null = null;
  readonly #ports: ChannelPorts;
  #isAnswered: boolean;
  #end: EndReason | null = null;

  constructor(ports: ChannelPorts) {
    this.#ports = ports;
    this.#isAnswered = !ports.isOpener;
  }

  send(frame: Frame): void {
    if (this.#end === null) this.#ports.send(frame);
  }

  /** Only the first call counts. */
  end(reason: EndReason): void {
    if (this.#end !== null) return;
    this.#end = reason;
    if (this.#isAnswered) this.#ports.send({ type: 'end', reason });
  }

  receive(frame: Frame | null): void {
    const isRefused = !this.#isAnswered && frame?.type === 'refuse';
    if (!this.#isAnswered && !isRefused) {
      this.#isAnswered = true;
      if (this.#end !== null) this.#ports.send({ type: 'end', reason: this.#end });
    }
    this.onFrame?.(frame);
    if (isRefused || frame?.type === 'end') this.#ports.release();
  }
}
