import { BaseChannel, FRAME_BYTES_MAX, UNPROVED_FRAME_BYTES_MAX } from './base-channel.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import type { Channel } from './channel.ts';

/** One end of a channel within a page. It delivers in a microtask, so it works in virtual time. */
class LocalChannel extends BaseChannel {
  readonly kind = 'local';
  readonly binding = 'local';
  unsentBytes = 0;
  #other: LocalChannel = this;

  static pair(): { client: Channel; gateway: Channel } {
    const client = new LocalChannel(FRAME_BYTES_MAX);
    const gateway = new LocalChannel(UNPROVED_FRAME_BYTES_MAX);
    client.#other = gateway;
    gateway.#other = client;
    return { client, gateway };
  }

  protected write(chunk: Uint8Array): void {
    this.unsentBytes += chunk.length;
    inMicrotask(() => {
      this.unsentBytes -= chunk.length;
      this.#other.received(chunk);
    });
  }

  protected release(): void {
    inMicrotask(() => this.#other.ended());
  }
}

/** Both ends of a channel in memory, for a client in the gateway's own page. */
export function localChannels(): { client: Channel; gateway: Channel } {
  return LocalChannel.pair();
}
