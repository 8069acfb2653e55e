import { BaseChannel, FRAME_BYTES_MAX, UNPROVED_FRAME_BYTES_MAX } from './base-channel.ts';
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

  protected write(frame: Uint8Array): void {
    const copy = new Uint8Array(frame);
    this.unsentBytes += copy.length;
    queueMicrotask(() => {
      this.unsentBytes -= copy.length;
      this.#other.received(copy);
    });
  }

  protected release(): void {
    queueMicrotask(() => this.#other.ended());
  }
}

/** Both ends of a channel in memory, for a client in the gateway's own page. */
export function localChannels(): { client: Channel; gateway: Channel } {
  return LocalChannel.pair();
}
