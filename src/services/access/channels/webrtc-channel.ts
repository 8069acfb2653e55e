import { TabringError } from '../../../kit/errors.ts';
import { pageClock } from '../../../runtime/clock.ts';
import { keepProcessForGoodbye } from '../../../runtime/keep-process.ts';
import { watchPageLifecycle } from '../../../runtime/lifecycle/page-lifecycle.ts';
import { fingerprintsOf } from '../../../runtime/link/fingerprints.ts';
import { Deferred } from '../../../kit/waiting.ts';
import { BaseChannel, FRAME_BYTES_MAX, UNPROVED_FRAME_BYTES_MAX } from './base-channel.ts';
import type { Signal } from './signal.ts';

/** A link that has not opened by then is given up. */
const OPEN_TIMEOUT_MS = 10_000;
/** A client tries the next gateway if this one has not answered by then, as a frozen tab does not. */
const ANSWER_TIMEOUT_MS = 4_000;
/** How long a closed channel may go on sending what is unsent. */
const LINGER_MS = 5_000;
/** A description and the candidates of a host with several networks are far fewer. */
const SIGNAL_COUNT_MAX = 64;

/** Any text ends a link. Browsers send nothing by themselves when a tab closes. */
const GOODBYE = 'bye';

type Side = 'client' | 'gateway';

export type WebRtcChannelOptions = {
  readonly side: Side;
  readonly iceServers: Promise<readonly RTCIceServer[]>;
  /** Sends a signal to the other end. */
  readonly tell: (signal: Signal) => void;
};

type Link = { readonly connection: RTCPeerConnection; readonly data: RTCDataChannel };

/** A channel over a WebRTC connection of its own, from the offer on. The client offers. */
export class WebRtcChannel extends BaseChannel {
  readonly kind = 'webrtc';
  binding = '';
  readonly #side: Side;
  readonly #tell: (signal: Signal) => void;
  readonly #opened = new Deferred<void>();
  readonly #stopWatching = watchPageLifecycle({
    onPause: () => {
      this.write(GOODBYE);
      this.ended();
    },
    onResume: () => {},
  });
  #link: Link | null = null;
  /** The steps of the negotiation, which run one after the other. */
  #steps: Promise<void> = Promise.resolve();
  #signalCount = 0;
  #cancelTimer = (): void => {};

  constructor({ side, iceServers, tell }: WebRtcChannelOptions) {
    super(side === 'client' ? FRAME_BYTES_MAX : UNPROVED_FRAME_BYTES_MAX);
    this.#side = side;
    this.#tell = tell;
    keepProcessForGoodbye();
    this.#step(async () => {
      const servers = [...(await iceServers)];
      if (this.isClosed) return;
      this.#link = this.#connect(servers);
      if (side === 'gateway') return this.#failAfter(OPEN_TIMEOUT_MS, 'the link did not open');
      this.#failAfter(ANSWER_TIMEOUT_MS, 'it did not answer');
      await this.#describe(this.#link.connection, 'OFFER');
    });
  }

  /** Resolves when frames can be sent. Rejects with `unreachable`. */
  get opened(): Promise<void> {
    return this.#opened.reached;
  }

  get unsentBytes(): number {
    return this.#link?.data.bufferedAmount ?? 0;
  }

  /** Takes a signal of the other end. */
  onSignal(signal: Signal): void {
    if (this.binding !== '') return;

    this.#signalCount += 1;
    if (this.#signalCount > SIGNAL_COUNT_MAX) return;

    this.#step(async () => {
      if (this.#link !== null) await this.#apply(this.#link.connection, signal);
    });
  }

  protected write(chunk: Uint8Array<ArrayBuffer> | string): void {
    try {
      this.#link?.data.send(chunk as string); // No overload takes both types.
    } catch {
      this.ended(); // The link has just closed, or the other end has announced a tiny message size.
    }
  }

  protected release(): void {
    this.#stopWatching();
    this.#cancelTimer();
    this.#opened.fail(new TabringError('unreachable', 'the link closed before it was open'));
    if (this.#link === null) return;
    const { connection, data } = this.#link;
    if (data.readyState === 'connecting' || data.readyState === 'closed') return connection.close();
    // Closing the connection at once would drop what is unsent.
    const cancel = pageClock().after(LINGER_MS, () => connection.close());
    data.addEventListener('close', () => {
      cancel();
      connection.close();
    });
    data.close();
  }

  #connect(iceServers: RTCIceServer[]): Link {
    const connection = new RTCPeerConnection({ iceServers });
    const data = connection.createDataChannel('tabring', { negotiated: true, id: 0 });
    data.binaryType = 'arraybuffer';
    connection.addEventListener('icecandidate', ({ candidate: found }) => {
      if (!found?.candidate) return;
      const payload = { candidate: found.candidate, sdpMid: found.sdpMid };
      // As a step, so that it follows the description.
      this.#step(() => this.#tell({ type: 'CANDIDATE', payload }));
    });
    connection.addEventListener('connectionstatechange', () => {
      if (connection.connectionState !== 'failed') return;
      this.#fail('there is no route to it; the network may need a TURN server');
    });
    connection.addEventListener('datachannel', () => {
      this.#fail('it opened a second data channel');
      connection.close();
    });
    data.addEventListener('open', () => this.#onOpen(connection));
    data.addEventListener('close', () => this.ended());
    data.addEventListener('message', event => this.#onMessage(event.data));
    return { connection, data };
  }

  async #apply(connection: RTCPeerConnection, signal: Signal): Promise<void> {
    if (signal.type === 'CANDIDATE') {
      // A browser refuses kinds of candidate that it does not know. The others may still connect.
      return connection.addIceCandidate(signal.payload).catch(() => {});
    }
    if (!('payload' in signal)) {
      return this.#fail(signal.type === 'LEAVE' ? 'it is busy' : 'it has gone');
    }
    // Only one description counts, so the fingerprints of the binding are those that DTLS has checked.
    const expected = this.#side === 'client' ? 'ANSWER' : 'OFFER';
    if (signal.type !== expected || connection.remoteDescription !== null) return;
    const type = expected === 'OFFER' ? 'offer' : 'answer';
    await connection.setRemoteDescription({ type, sdp: signal.payload.sdp });
    if (this.#side === 'gateway') return this.#describe(connection, 'ANSWER');
    this.#failAfter(OPEN_TIMEOUT_MS, 'the link did not open; the network may need a TURN server');
  }

  async #describe(connection: RTCPeerConnection, type: 'OFFER' | 'ANSWER'): Promise<void> {
    await connection.setLocalDescription();
    this.#tell({ type, payload: { sdp: connection.localDescription?.sdp ?? '' } });
  }

  #onOpen(connection: RTCPeerConnection): void {
    this.#cancelTimer();
    const { own, other } = fingerprintsOf(connection);
    this.binding = JSON.stringify(this.#side === 'client' ? [own, other] : [other, own]);
    this.#opened.reach();
  }

  #onMessage(data: unknown): void {
    if (data instanceof ArrayBuffer) this.received(new Uint8Array(data));
    else this.ended();
  }

  #step(work: () => void | Promise<void>): void {
    this.#steps = this.#steps
      .then(() => (this.isClosed ? undefined : work()))
      .catch((error: unknown) => this.#fail(`the browser refused the link: ${String(error)}`));
  }

  #failAfter(delayMs: number, why: string): void {
    this.#cancelTimer();
    if (this.binding === '') this.#cancelTimer = pageClock().after(delayMs, () => this.#fail(why));
  }

  #fail(why: string): void {
    this.#opened.fail(new TabringError('unreachable', why));
    this.ended();
  }
}
