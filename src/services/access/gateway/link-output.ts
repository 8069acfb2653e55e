import type { Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { sleep } from '../../../kit/waiting.ts';
import { Turns } from '../../collections/remote/client-side.ts';
import type { Channel } from '../channels/channel.ts';
import { AccessError } from '../errors.ts';
import {
  encodeFrame,
  type Answer,
  type ClientFrame,
  type GatewayFrame,
} from '../protocol/frames.ts';
import { publicFailure } from './failures.ts';
import type { Services } from './services.ts';

/** A frame of items ends after this size. With one more row of 1 MiB, it is still below the limit of frames. */
const PART_BYTES = 2 ** 19;
const DRAIN_MS = 20;

export interface OutputPorts {
  readonly services: Services;
  readonly channel: Channel;
  /** Closes the channel, and tells the client why. */
  end(error: unknown): void;
}

/** Sends the frames of one link. */
export class LinkOutput {
  readonly #ports: OutputPorts;
  readonly #signal: AbortSignal;
  readonly #sending = new Turns();

  /** `signal` fires when the link closes. */
  constructor(ports: OutputPorts, signal: AbortSignal) {
    this.#ports = ports;
    this.#signal = signal;
  }

  /** Returns the frame if it is for the link. */
  take(
    frame: ClientFrame,
    byteCount: number,
  ): { frame: ClientFrame; byteCount: number } | 'taken' | 'invalid' {
    return { frame, byteCount };
  }

  stop(): void {}

  answer(id: number, { items, value }: Answer): Promise<void> {
    return this.#sending.take(async () => {
      let [part, byteCount]: [Value[], number] = [[], 0];
      for (const item of items) {
        part.push(item);
        byteCount += sizeOf(item);
        if (byteCount < PART_BYTES) continue;
        await this.#sendInTurn({ type: 'items', id, items: part });
        [part, byteCount] = [[], 0];
      }
      await this.#sendInTurn({ type: 'answer', id, items: part, value });
    });
  }

  refuse(id: number, error: unknown): Promise<void> {
    const failure = publicFailure(error, this.#ports.services.reporter);
    return this.#sending.take(() => this.send({ type: 'error', id, failure, isThrottled: false }));
  }

  /** The channel closes itself if too much is unsent. */
  send(frame: GatewayFrame): void {
    if (!this.#signal.aborted) this.#ports.channel.send(encodeFrame(frame));
  }

  /** Waits while the channel is full, unless it stops sending. */
  async #sendInTurn(frame: GatewayFrame): Promise<void> {
    const { channel, services } = this.#ports;
    const { ring, limits } = services;
    let [leastBytes, endMs] = [Infinity, Infinity];
    while (channel.unsentBytes > limits.frameBytes && !this.#signal.aborted) {
      if (channel.unsentBytes < leastBytes) {
        [leastBytes, endMs] = [channel.unsentBytes, ring.environment.now() + limits.silenceMs];
      } else if (ring.environment.now() > endMs) {
        this.#ports.end(new AccessError('busy', 'the client does not read its frames'));
      }
      await sleep(ring.environment, DRAIN_MS, this.#signal);
    }
    this.send(frame);
  }
}
