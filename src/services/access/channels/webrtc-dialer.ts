import { messageOf, TabringError } from '../../../kit/errors.ts';
import { unlessAborted, withSignals } from '../../../kit/waiting.ts';
import type { Channel, Dialer } from './channel.ts';
import { SignalingServer, type SignalingOptions } from './signaling-server.ts';
import { WebRtcChannel } from './webrtc-channel.ts';

/** The signaling server takes this many failed contacts in one request. */
const FAILED_COUNT_MAX = 8;
const TRIED_COUNT_MAX = 256;

/**
 * Dials the gateways that are registered under an address. `dial` rejects with `unreachable`, `signaling-unreachable`,
 * `signaling-invalid` or `aborted`. Closing leaves the open channels open. Throws `invalid-argument` or `unsupported`.
 */
export function webRtcDialer(options: SignalingOptions): Dialer {
  return new WebRtcDialer(new SignalingServer(options));
}

/**
 * Only the handshake tells a false gateway from a true one. So every gateway that was tried counts as failed at the
 * next dial: the server then names others first, and this dialer tries them first.
 */
class WebRtcDialer implements Dialer {
  readonly #server: SignalingServer;
  readonly #closing = new AbortController();
  /** The most recently tried gateway is last. */
  #tried: readonly string[] = [];
  #unreported: readonly string[] = [];

  constructor(server: SignalingServer) {
    this.#server = server;
  }

  dial(signal: AbortSignal): Promise<Channel> {
    return withSignals([signal, this.#closing.signal], either => this.#dial(either));
  }

  close(): void {
    this.#closing.abort();
  }

  async #dial(signal: AbortSignal): Promise<Channel> {
    const channels = new Map<string, WebRtcChannel>();
    const session = await this.#server.open(
      (from, what) => channels.get(from)?.onSignal(what),
      signal,
    );
    try {
      const gateways = await session.find(this.#unreported);
      this.#unreported = [];
      const reasons = new Set<string>();
      for (const gateway of this.#inTurn(gateways)) {
        this.#noteTried(gateway);
        const channel = new WebRtcChannel({
          side: 'client',
          iceServers: this.#server.iceServers(),
          tell: what => session.send(gateway, what),
        });
        channels.set(gateway, channel);
        try {
          await unlessAborted(channel.opened, signal);
          return channel;
        } catch (error) {
          channel.close();
          if (signal.aborted) throw error;
          reasons.add(messageOf(error));
        }
      }
      const text =
        gateways.length === 0
          ? 'no gateway is online for this address'
          : `no gateway could be reached: ${[...reasons].join('; ')}`;
      throw new TabringError('unreachable', text);
    } finally {
      session.close();
    }
  }

  #inTurn(gateways: readonly string[]): string[] {
    return gateways.toSorted((a, b) => this.#tried.indexOf(a) - this.#tried.indexOf(b));
  }

  #noteTried(gateway: string): void {
    this.#tried = [...this.#tried.filter(id => id !== gateway), gateway].slice(-TRIED_COUNT_MAX);
    this.#unreported = [...this.#unreported, gateway].slice(-FAILED_COUNT_MAX);
  }
}
