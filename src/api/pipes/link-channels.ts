import type { PipeLink } from '../../runtime/link/pipe-link.ts';
import { Channel } from './channel.ts';
import { DataChannels } from './data-channels.ts';
import { decodeFrame, encodeFrame, type Frame, type Refusal } from './frames.ts';

/** Lower numbers are the ids of the link's own data channels. Every browser allows ids up to the last. */
const FIRST_CHANNEL = 16;
const LAST_CHANNEL = 255;

export type OpenFrame = Extract<Frame, { type: 'open' }>;

export interface LinkChannelsListener {
  /** Decides whether the other side may open this pipe; null if it may. */
  refusalOf(frame: OpenFrame): Refusal | null;
  onOpen(frame: OpenFrame, channel: Channel): void;
  /** Called for every frame: a sign of life. */
  onHeard(): void;
  /** Called for a frame that belongs to no pipe, or is of a later release. */
  onDropped(): void;
}

/** The channels of one link, by number. One side opens the even numbers, and the other side the odd ones. */
export class LinkChannels {
  readonly #link: PipeLink;
  readonly #listener: LinkChannelsListener;
  readonly #firstOwn: number;
  readonly #dataChannels: DataChannels | null;
  readonly #channels = new Map<number, Channel>();

  constructor(link: PipeLink, isEven: boolean, listener: LinkChannelsListener) {
    this.#link = link;
    this.#listener = listener;
    this.#firstOwn = FIRST_CHANNEL + (isEven ? 0 : 1);
    const lose = (): void => {
      for (const channel of this.#channels.values()) channel.onLost?.();
    };
    link.onEnd = lose;
    this.#dataChannels =
      link.connection &&
      new DataChannels(link, link.connection, {
        onFrame: bytes => this.receive(bytes),
        onBroken: lose,
      });
  }

  /** A channel for a pipe that this side opens; null when all are in use. */
  open(): Channel | null {
    for (let id = this.#firstOwn; id <= LAST_CHANNEL; id += 2) {
      if (!this.#channels.has(id)) return this.#add(id, true);
    }
    return null;
  }

  receive(bytes: Uint8Array): void {
    this.#listener.onHeard();
    const id = bytes[0] ?? 0;
    const frame = decodeFrame(bytes);
    if (frame === 'unknown') return this.#listener.onDropped();
    const channel = this.#channels.get(id);
    if (channel) return channel.receive(frame);
    const isOpening = frame?.type === 'open' && id >= FIRST_CHANNEL && this.#link.isOpen;
    if (!isOpening) return this.#listener.onDropped();
    const reason = this.#listener.refusalOf(frame);
    // On the link, so that a refusal creates no data channel.
    if (reason) this.#link.send(encodeFrame(id, { type: 'refuse', reason }));
    else this.#listener.onOpen(frame, this.#add(id, false));
  }

  #add(id: number, isOpener: boolean): Channel {
    const channel = new Channel({
      isOpener,
      send: frame => {
        if (!this.#link.isOpen) return;
        const bytes = encodeFrame(id, frame);
        if (this.#dataChannels) this.#dataChannels.send(id, bytes, !isOpener);
        else this.#link.send(bytes);
      },
      release: () => void this.#channels.delete(id),
    });
    this.#channels.set(id, channel);
    return channel;
  }
}
