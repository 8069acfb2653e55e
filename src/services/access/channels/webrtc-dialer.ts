import { messageOf, TabringError } from '../../../kit/errors.ts';
import { unlessAborted, withSignals } from '../../../kit/waiting.ts';
import { nameOf } from '../../../runtime/tunnel/frames.ts';
import type { Channel, Dialer } from './channel.ts';
import { SignalingServer, type SignalingOptions } from './signaling-server.ts';
import { TunnelChannel } from './tunnel-channel.ts';
import { WebRtcChannel } from './webrtc-channel.ts';

/** The signaling server takes this many failed contacts in one request. */
const FAILED_COUNT_MAX = 8;
const TRIED_COUNT_MAX = 256;

/**
 * Dials the gateways that are registered under an address, by WebRTC or a tunnel. `dial` rejects with `unreachable`, `signaling-unreachable`,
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
    this.#server.tunnels.release();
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
        const direct = new WebRtcChannel({
          side: 'client',
          iceServers: this.#server.iceServers(),
          tell: what => session.send(gateway, what),
        });
        channels.set(gateway, direct);
        try {
          const opened = unlessAborted(direct.opened, signal).then(() => direct);
          const call = (either: AbortSignal): Promise<Channel> => this.#call(gateway, either);
          const channel = await this.#server.tunnels.race(opened, call, signal);
          if (channel !== direct) direct.close(); // The tunnel negotiates its own successor.
          return channel;
        } catch (error) {
          direct.close();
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

  #call(gateway: string, signal: AbortSignal): Promise<Channel> {
    const iceServers = (): Promise<readonly RTCIceServer[]> => this.#server.iceServers();
    return this.#server.tunnels.call(
      nameOf('page', gateway),
      port => new TunnelChannel(port, { side: 'client', iceServers }),
      signal,
    );
  }

  #inTurn(gateways: readonly string[]): string[] {
    return gateways.toSorted((a, b) => this.#tried.indexOf(a) - this.#tried.indexOf(b));
  }

  #noteTried(gateway: string): void {
    this.#tried = [...this.#tried.filter(id => id !== gateway), gateway].slice(-TRIED_COUNT_MAX);
    this.#unreported = [...this.#unreported, gateway].slice(-FAILED_COUNT_MAX);
  }
}
