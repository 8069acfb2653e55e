import { pageClock } from '../../../runtime/clock.ts';
import { hasWebRtc } from '../../../runtime/platform.ts';
import type { IncomingCall } from '../../../runtime/tunnel/frames.ts';
import { tunnelPart } from '../../../runtime/tunnel/page-tunnels.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { Acceptor, Channel } from './channel.ts';
import type { Signal } from './signal.ts';
import { SignalingServer, type SignalingOptions } from './signaling-server.ts';
import { TunnelChannel } from './tunnel-channel.ts';
import { WebRtcChannel } from './webrtc-channel.ts';

/** Chromium allows about 500 connections in a page, including closed ones that it has not collected yet. */
const NEW_LINK_BURST = 20;
const NEW_LINK_INTERVAL_MS = 1_000;

/**
 * Registers a gateway at the signaling server, again whenever that connection is lost, and accepts the clients that
 * call. Stopping leaves the open channels open. Throws `invalid-argument` or `unsupported`.
 */
export function webRtcAcceptor(options: SignalingOptions): Acceptor {
  const server = new SignalingServer(options);
  return onChannel => {
    const stopping = new AbortController();
    void new Registration(server, onChannel, stopping.signal).keep(options.onError);
    return () => stopping.abort();
  };
}

class Registration {
  readonly #server: SignalingServer;
  readonly #onChannel: (channel: Channel) => void;
  readonly #signal: AbortSignal;
  /** By the client's id at the signaling server. The rate of new links and their timeout bound the size. */
  readonly #opening = new Map<string, WebRtcChannel>();
  #send: (to: string, signal: Signal) => void = () => {};
  /** When the whole burst is available again. */
  #restedAtMs = 0;

  constructor(server: SignalingServer, onChannel: (channel: Channel) => void, signal: AbortSignal) {
    this.#server = server;
    this.#onChannel = onChannel;
    this.#signal = signal;
    signal.addEventListener('abort', () => {
      for (const channel of this.#opening.values()) channel.close();
      server.tunnels.release();
    });
  }

  async keep(onError: (error: unknown) => void): Promise<void> {
    const signal = this.#signal;
    for (let failureCount = 0; !signal.aborted;) {
      try {
        const session = await this.#server.open((from, what) => this.#take(from, what), signal);
        this.#send = (to, what) => session.send(to, what);
        await session
          .register(call => this.#onCall(call))
          .catch((error: unknown) => {
            session.close();
            throw error;
          });
        failureCount = 0;
        // A deploy may remove this file while the gateway runs. A call tries again.
        if (this.#server.tunnels.isOffered) tunnelPart.load().catch(() => {});
        await session.closed;
      } catch (error) {
        failureCount += 1;
        if (failureCount === 1 && !signal.aborted) onError(error);
      }
      await sleep(pageClock(), backoffMs(Math, failureCount + 2), signal);
    }
  }

  #take(from: string, signal: Signal): void {
    if (signal.type === 'OFFER' && !this.#opening.has(from)) {
      if (hasWebRtc() && this.#takeTurn()) this.#accept(from);
      else this.#send(from, { type: 'LEAVE' });
    }
    this.#opening.get(from)?.onSignal(signal);
  }

  #onCall(call: IncomingCall): void {
    this.#server.tunnels.accept(call, port => {
      if (this.#signal.aborted) return port.close();
      const iceServers = (): Promise<readonly RTCIceServer[]> => this.#server.iceServers();
      const mayConnect = (): boolean => this.#takeTurn();
      this.#onChannel(new TunnelChannel(port, { side: 'gateway', iceServers, mayConnect }));
    });
  }

  #takeTurn(): boolean {
    const nowMs = pageClock().now();
    const restedAtMs = Math.max(this.#restedAtMs, nowMs) + NEW_LINK_INTERVAL_MS;
    if (restedAtMs - nowMs > NEW_LINK_BURST * NEW_LINK_INTERVAL_MS) return false;
    this.#restedAtMs = restedAtMs;
    return true;
  }

  #accept(client: string): void {
    const channel = new WebRtcChannel({
      side: 'gateway',
      iceServers: this.#server.iceServers(),
      tell: signal => this.#send(client, signal),
    });
    this.#opening.set(client, channel);
    channel.opened.then(
      () => {
        this.#opening.delete(client);
        this.#onChannel(channel);
      },
      // The client reports a link that does not open. Strangers must not fill the gateway's log.
      () => this.#opening.delete(client),
    );
  }
}
