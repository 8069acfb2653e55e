import type { PipeLink } from '../../runtime/link/pipe-link.ts';
import { inMicrotask } from '../../runtime/microtask.ts';

type Bytes = Uint8Array<ArrayBuffer>;

type Entry = {
  readonly channel: RTCDataChannel;
  /** Whether the other side is known to have created its end. */
  isShared: boolean;
  /** Frames that wait for the channel to open. */
  readonly early: Bytes[];
};

export interface DataChannelListener {
  onFrame(frame: Uint8Array): void;
  /** The connection refuses a channel or a frame. */
  onBroken(): void;
}

/**
 * Gives each channel number of a WebRTC link its own data channel, so that a lost packet of one pipe delays neither
 * other pipes nor the ring.
 *
 * Both sides create the data channel with the number as its id, because peerjs would take an announced channel for
 * its own. The first frame therefore travels on the link, and makes the receiver create its end. Data channels stay
 * open for later pipes: browsers free the id of a closed one at a moment that the other side cannot know.
 */
export class DataChannels {
  readonly #link: PipeLink;
  readonly #connection: RTCPeerConnection;
  readonly #listener: DataChannelListener;
  readonly #entries = new Map<number, Entry>();

  constructor(link: PipeLink, connection: RTCPeerConnection, listener: DataChannelListener) {
    this.#link = link;
    this.#connection = connection;
    this.#listener = listener;
  }

  /** `isAnswer`: the other side has opened the pipe, so it has the data channel. */
  send(id: number, frame: Bytes, isAnswer: boolean): void {
    this.#guard(() => {
      const { channel, isShared, early } = this.#entries.get(id) ?? this.#create(id);
      if (!isShared && !isAnswer) this.#link.send(frame);
      else if (channel.readyState === 'connecting' || early.length > 0) early.push(frame);
      else channel.send(frame);
    });
  }

  #create(id: number): Entry {
    const channel = this.#connection.createDataChannel('pipe', { negotiated: true, id });
    const entry: Entry = { channel, isShared: false, early: [] };
    this.#entries.set(id, entry);
    channel.binaryType = 'arraybuffer';
    channel.onopen = () =>
      this.#guard(() => entry.early.splice(0).forEach(frame => channel.send(frame)));
    channel.onclose = () => this.#listener.onBroken();
    channel.onmessage = ({ data }: MessageEvent<unknown>) => {
      entry.isShared = true;
      this.#listener.onFrame(
        data instanceof ArrayBuffer ? new Uint8Array(data) : Uint8Array.of(id),
      );
    };
    return entry;
  }

  #guard(use: () => void): void {
    try {
      use();
    } catch {
      // The connection is closing. Reported later, because the caller is in the middle of sending.
      inMicrotask(() => this.#listener.onBroken());
    }
  }
}
