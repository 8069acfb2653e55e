import { pageClock } from '../../../runtime/clock.ts';
import { keepProcessForGoodbye } from '../../../runtime/keep-process.ts';
import { watchPageLifecycle } from '../../../runtime/lifecycle/page-lifecycle.ts';
import { FrameQueue } from '../../../runtime/link/frame-queue.ts';
import { PAYLOAD_BYTES_MAX } from '../../../runtime/link/framing.ts';
import { hasWebRtc } from '../../../runtime/platform.ts';
import type { TunnelPort } from '../../../runtime/tunnel/tunnel-port.ts';
import { BaseChannel, FRAME_BYTES_MAX, UNPROVED_FRAME_BYTES_MAX } from './base-channel.ts';
import { parseServerMessage, type Signal } from './signal.ts';
import { WebRtcChannel, type WebRtcChannelOptions } from './webrtc-channel.ts';

/** The first byte of a frame. `MOVED` is an end's last frame in the tunnel: its further data goes over WebRTC. */
const DATA = 0;
const SIGNAL = 1;
const MOVED = 2;

/** The pause before each attempt at WebRTC. The first follows the handshake; later ones double up to the maximum. */
const FIRST_DIRECT_MS = 1_000;
const DIRECT_MS = 15_000;
const DIRECT_MS_MAX = 600_000;

/** So much may be sent beyond the tunnel's credit when the channel closes. */
const LAST_BYTES_MAX = 256 * 1024;

export type TunnelChannelOptions = {
  readonly side: WebRtcChannelOptions['side'];
  iceServers(): Promise<readonly RTCIceServer[]>;
  /** Whether a gateway may make a WebRTC connection now. Default: it may. */
  mayConnect?(): boolean;
};

/**
 * A channel through the signaling server, which moves to WebRTC when that finds a route. The signals travel inside the
 * tunnel, so the binding also covers the WebRTC connection. The move neither loses nor reorders a frame.
 */
export class TunnelChannel extends BaseChannel {
  /** It counts against the gateway's limits for WebRTC, because it may need such a connection at any time. */
  readonly kind = 'webrtc';
  readonly binding: string;
  readonly #port: TunnelPort;
  readonly #options: TunnelChannelOptions;
  readonly #unsent = new FrameQueue();
  readonly #stopWatching = watchPageLifecycle({ onPause: () => this.ended(), onResume: () => {} });
  #direct: WebRtcChannel | null = null;
  #hasMoved = false;
  #hasOtherMoved = false;
  #cancelTimer = (): void => {};

  constructor(port: TunnelPort, options: TunnelChannelOptions) {
    const isClient = options.side === 'client';
    super(isClient ? FRAME_BYTES_MAX : UNPROVED_FRAME_BYTES_MAX);
    const { own, other } = port.fingerprints;
    this.binding = JSON.stringify(isClient ? [own, other] : [other, own]);
    this.#port = port;
    this.#options = options;
    port.onFrame = data => this.#onFrame(new Uint8Array(data as ArrayBuffer));
    port.onDrain = () => this.#pump();
    port.onClose = () => {
      if (!this.#hasMoved || !this.#hasOtherMoved || this.#unsent.length > 0) this.ended();
    };
    keepProcessForGoodbye();
    if (isClient && hasWebRtc()) this.#connectAfter(FIRST_DIRECT_MS);
  }

  get unsentBytes(): number {
    return this.#unsent.bytes + (this.#direct?.unsentBytes ?? 0);
  }

  protected write(chunk: Uint8Array<ArrayBuffer>): void {
    if (this.#hasMoved) return this.#direct?.send(chunk);
    for (let start = 0; start < chunk.length; start += PAYLOAD_BYTES_MAX) {
      this.#say(DATA, chunk.subarray(start, start + PAYLOAD_BYTES_MAX));
    }
  }

  protected release(): void {
    this.#stopWatching();
    this.#cancelTimer();
    if (this.#unsent.bytes <= LAST_BYTES_MAX) {
      for (let frame; (frame = this.#unsent.shift());) this.#port.send(frame);
    }
    this.#port.close();
    this.#direct?.close();
  }

  #say(type: number, body: Uint8Array = new Uint8Array(0)): void {
    const frame = new Uint8Array(1 + body.length);
    frame[0] = type;
    frame.set(body, 1);
    this.#unsent.push(frame);
    this.#pump();
  }

  #pump(): void {
    while (!this.#port.isCongested) {
      const frame = this.#unsent.shift();
      if (!frame) break;

      this.#port.send(frame);
    }
    if (this.#hasMoved && this.#hasOtherMoved && this.#unsent.length === 0) this.#port.close();
  }

  #onFrame(frame: Uint8Array): void {
    const type = frame[0];
    const body = frame.subarray(1);
    if (type === DATA) return this.received(body);
    if (type === SIGNAL) return this.#onSignal(new TextDecoder().decode(body));
    if (type !== MOVED || !this.#direct || this.#hasOtherMoved) return this.ended();
    this.#hasOtherMoved = true;
    this.#direct.listen(
      chunk => this.received(chunk),
      () => this.ended(),
    );
    this.#pump();
  }

  #onSignal(text: string): void {
    const signal = parseServerMessage(text);
    if (!signal || !('src' in signal) || this.#hasMoved) return;
    if (signal.type === 'OFFER' && this.#options.side === 'gateway') {
      if (!hasWebRtc() || this.#options.mayConnect?.() === false) return;
      this.#direct?.close();
      this.#connect().catch(() => {}); // The client tries again.
    }
    this.#direct?.onSignal(signal);
  }

  #connectAfter(pauseMs: number): void {
    this.#cancelTimer = pageClock().after(pauseMs, () => {
      this.#connect().catch(() => {
        const nextMs = Math.min(Math.max(2 * pauseMs, DIRECT_MS), DIRECT_MS_MAX);
        if (!this.isClosed) this.#connectAfter(nextMs);
      });
    });
  }

  async #connect(): Promise<void> {
    const tell = (signal: Signal): void =>
      this.#say(SIGNAL, new TextEncoder().encode(JSON.stringify({ ...signal, src: 'tunnel' })));
    const { side, iceServers } = this.#options;
    const direct = new WebRtcChannel({ side, iceServers: iceServers(), tell });
    direct.frameBytesMax = FRAME_BYTES_MAX;
    this.#direct = direct;
    await direct.opened;
    this.#hasMoved = true;
    this.#say(MOVED);
  }
}
