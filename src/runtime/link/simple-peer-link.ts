import SimplePeer, { type SimplePeerError } from 'simple-peer/simplepeer.min.js';
import { TabringError } from '../../core/kernel/errors.ts';
import { Deferred } from '../wait.ts';
import { ChannelPort } from './channel-port.ts';
import { fingerprintsOf } from './fingerprints.ts';
import { FramedLink } from './framed-link.ts';
import { tellDisconnected } from './tell-disconnected.ts';
import type { Link, LinkEnd, LinkNegotiation, LinkNegotiationOptions } from './link.ts';
import { formatSignal, parseSignal, type Signal } from './signal.ts';

/** Two hosts with a dozen addresses each stay far below; more signals are a fault of the other side. */
const SIGNAL_COUNT_MAX = 256;

/**
 * Both sides create the channel with the same id: it opens a step earlier than one that is announced in-band, and the
 * other side cannot decide whether it is ordered and reliable.
 */
const CHANNEL_CONFIG: RTCDataChannelInit = { negotiated: true, id: 0, ordered: true };

/** The channel for messages that may get lost and are useless when late. */
const LOSSY_CONFIG: RTCDataChannelInit = {
  negotiated: true,
  id: 1,
  ordered: false,
  maxRetransmits: 0,
};

/** simple-peer's error codes for a connection that broke, as opposed to one that was closed. */
const BREAK_CODES = new Set(['ERR_CONNECTION_FAILURE', 'ERR_ICE_CONNECTION_FAILURE']);

export type SimplePeerOptions = Omit<LinkNegotiationOptions, 'iceServers'> & {
  readonly iceServers: readonly RTCIceServer[];
};

/**
 * Opens a link to another page by exchanging signals with it over any channel that carries text. The signals may
 * arrive in any order, late and more than once. This is the only file that knows simple-peer.
 */
export function negotiateSimplePeer(options: SimplePeerOptions): LinkNegotiation {
  return new SimplePeerNegotiation(options);
}

/**
 * Invariants:
 * 1. `link` is settled exactly once, after `timeoutMs` at the latest.
 * 2. If it is rejected, the connection is closed; if it is fulfilled, the connection lives as long as the link.
 * 3. No input makes `signal` throw, or reaches simple-peer unless it is well-formed and what this side expects:
 *    simple-peer destroys the connection, or throws, on anything else.
 */
class SimplePeerNegotiation implements LinkNegotiation {
  readonly #opened = new Deferred<Link>();
  readonly link = this.#opened.reached;
  readonly #options: SimplePeerOptions;
  readonly #peer: SimplePeer | null;
  #port: ChannelPort | null = null;
  #state: 'negotiating' | 'open' | 'ended' = 'negotiating';
  #signalCount = 0;
  #hasDescription = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: SimplePeerOptions) {
    this.#options = options;
    this.#timer = setTimeout(() => this.#fail(timeoutText(options.timeoutMs)), options.timeoutMs);
    this.#peer = this.#connect();
  }

  signal(data: string): void {
    if (this.#state === 'ended') return;
    const signal = this.#signalCount++ < SIGNAL_COUNT_MAX ? parseSignal(data) : null;
    if (this.#state === 'open') return this.#onLateSignal(signal);
    if (signal === null) return this.#fail('the other side sent an invalid signal');
    if (signal.type !== 'candidate') {
      if (this.#hasDescription) return; // A duplicate or a forgery: the first description counts.
      if ((signal.type === 'answer') !== this.#options.isInitiator) {
        return this.#fail('both sides of the negotiation took the same role');
      }
      this.#hasDescription = true;
    }
    this.#pass(signal);
  }

  cancel(): void {
    if (this.#state !== 'negotiating') return;
    this.#end(new TabringError('aborted', 'the negotiation of a link was cancelled'));
  }

  #connect(): SimplePeer | null {
    const { isInitiator, iceServers } = this.#options;
    try {
      const config = { iceServers: [...iceServers] }; // Without this list simple-peer uses public servers.
      const peer = new SimplePeer({
        initiator: isInitiator,
        config,
        channelConfig: CHANNEL_CONFIG,
      });
      peer.on('error', error => this.#onError(error));
      peer.on('close', () => this.#onEnd('closed-by-peer'));
      peer.on('signal', signal => this.#onLocalSignal(signal));
      if (peer._channel) this.#listen(peer, peer._channel);
      if (peer._pc) refuseFurtherChannels(peer._pc);
      if (isInitiator) offerAtOnce(peer);
      stopPolling(peer);
      return peer;
    } catch (cause) {
      this.#fail('this browser has no WebRTC, or it is turned off', cause);
      return null;
    }
  }

  #listen(peer: SimplePeer, channel: RTCDataChannel): void {
    channel.onmessage = null; // simple-peer would queue all data in an unread stream.
    const lossy = peer._pc?.createDataChannel('media', LOSSY_CONFIG) ?? null;
    const port = new ChannelPort(channel, () => peer.destroy(), lossy, peer._pc ?? null);
    port.onClose = () => this.#fail('the connection closed before it was open');
    this.#port = port;
    // Not simple-peer's own `connect` event, which fires later, after a request for statistics.
    channel.addEventListener('open', () => this.#onOpen(port));
  }

  #onOpen(port: ChannelPort): void {
    if (this.#state !== 'negotiating') return;
    this.#state = 'open';
    clearTimeout(this.#timer);
    const connection = this.#peer?._pc;
    const fingerprints = connection ? fingerprintsOf(connection) : { own: '', other: '' };
    const link = new FramedLink('simple-peer', port, fingerprints);
    if (connection) tellDisconnected(connection, link);
    this.#opened.reach(link);
  }

  #onLocalSignal(signal: unknown): void {
    if (this.#state === 'ended') return;
    const text = formatSignal(signal);
    if (text !== null) this.#options.onSignal(text);
  }

  #pass(signal: Signal): void {
    if (this.#peer === null || this.#peer.destroying || this.#peer.destroyed) return;
    try {
      this.#peer.signal(signal);
    } catch (cause) {
      this.#fail('the other side sent a signal that the browser refused', cause);
    }
  }

  /** Handles a signal for an open link: a further candidate may help, other signals are late. */
  #onLateSignal(signal: Signal | null): void {
    if (signal?.type !== 'candidate') return;
    const added = this.#peer?._pc?.addIceCandidate(signal.candidate);
    added?.catch(() => {}); // Bypasses simple-peer, which would end the link if the candidate was refused.
  }

  #onError(error: SimplePeerError): void {
    if (this.#state === 'open') return this.#onEnd(endOf(error));
    this.#fail(error.code === 'ERR_PC_CONSTRUCTOR' ? refusalText(error) : error.message, error);
  }

  #onEnd(end: LinkEnd): void {
    if (this.#state === 'negotiating') this.#fail('the connection closed before it was open');
    if (this.#state === 'open') this.#port?.end(end);
    this.#state = 'ended';
  }

  #fail(reason: string, cause?: unknown): void {
    if (this.#state !== 'negotiating') return;
    this.#end(new TabringError('unreachable', `no link could be opened: ${reason}`, { cause }));
  }

  #end(error: TabringError): void {
    this.#state = 'ended';
    clearTimeout(this.#timer);
    this.#peer?.destroy();
    this.#opened.fail(error);
  }
}

/**
 * Makes the offer at once. simple-peer delays it with a timer, because of a crash in browsers of ten years ago. A
 * hidden page gets its timers once a second, and most tabs of a ring are hidden: measured, the first link of such a
 * page took 1,010 ms to open, and takes 20 without the timer.
 */
function offerAtOnce(peer: SimplePeer): void {
  peer.negotiate = () => {
    if (peer.destroying || peer.destroyed || peer._isNegotiating) return;
    peer._isNegotiating = true;
    peer._createOffer();
  };
}

/**
 * simple-peer looks every five seconds for a channel that is stuck in `closing`, which would wake a page at rest.
 * `ChannelPort` finds such a channel with its next frame, such as a ping.
 */
function stopPolling(peer: SimplePeer): void {
  clearInterval(peer._closingInterval ?? undefined);
}

/** Closes channels that the other side announces, because this side would never read them. */
function refuseFurtherChannels(connection: RTCPeerConnection): void {
  connection.addEventListener('datachannel', event => event.channel.close());
}

function endOf(error: SimplePeerError): LinkEnd {
  return BREAK_CODES.has(error.code ?? '') ? 'failed' : 'closed-by-peer';
}

function timeoutText(timeoutMs: number): string {
  return (
    `the other side was not reached within ${timeoutMs} ms; ` +
    'pages on different networks may need a TURN server (iceServers)'
  );
}

/** Browsers allow some 500 connections per page, and closed ones count until they are garbage-collected. */
function refusalText(error: Error): string {
  return (
    `the browser refused to make another connection (${error.message}); a page has about 500, ` +
    'closed ones count for half a minute or longer, and each must have valid iceServers'
  );
}
