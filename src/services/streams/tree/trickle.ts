import { decodePacket, encodePacket, type EncodedVideo, type Packet } from '../frame.ts';
import { TICK_MS } from './limits.ts';
import type { Piece } from './messages.ts';

/** The pace, as a share of the stream's bitrate. At the least pace a key frame takes about 4 s. */
const PACE = { first: 0.25, min: 0.125, max: 2 };
/** While the pipe has no queue, the pace doubles in this time. */
const DOUBLING_MS = 600;
/** A longer queue pauses the pieces, before a router has to drop packets. */
const QUEUE_MS_MAX = 50;
/** In a pause the pace halves in this time. The short pauses of retransmissions thus cost little. */
const HALVING_MS = 200;
/** Each piece is a message, so a short pause is saved up. */
const PIECE_MS_MIN = 20;

/** The share of the stream's bitrate that the next higher level needs. */
const BASE_LAYER_RATIO = 0.6;
/** A slow key frame counts until the next one has shown its own time. */
const VERDICT_MS = 3_000;

/**
 * Sends key frames over a slow line in small pieces, between the packets of audio. Sent whole, a key
 * frame would fill such a line for a second or more. The pace follows the queue of the pipe, so the
 * time that a key frame takes also measures the line, without a try of a higher level.
 */
export class Trickle {
  #frame: { readonly bytes: Uint8Array; readonly sinceMs: number; offset: number } | null = null;
  #pace = PACE.first;
  #pacedAtMs = 0;
  #slowAtMs = -Infinity;

  /** Whether the latest key frame has shown that the line cannot carry the base layer. */
  isLineSlow(nowMs: number): boolean {
    return nowMs - this.#slowAtMs < VERDICT_MS;
  }

  /** Starts on the packet's key frame, unless an earlier one is still on its way. */
  add(packet: Packet, nowMs: number): void {
    if (this.#frame) return;
    this.#frame = { bytes: encodePacket({ ...packet, audio: [] }), sinceMs: nowMs, offset: 0 };
    this.#pacedAtMs = nowMs;
  }

  cancel(): void {
    this.#frame = null;
  }

  /** The piece that is due, if any. It counts as sent. `kbps` is the stream's bitrate. */
  next(line: { readonly queuedMs: number }, kbps: number, nowMs: number): Piece | null {
    const frame = this.#frame;
    const elapsedMs = Math.min(nowMs - this.#pacedAtMs, TICK_MS);
    if (!frame || elapsedMs < PIECE_MS_MIN) return null;
    const { bytes, offset, sinceMs } = frame;
    const dueMs = sinceMs + TICK_MS + (bytes.length * 8) / (BASE_LAYER_RATIO * kbps);
    if (nowMs > dueMs) this.#slowAtMs = nowMs;
    this.#pacedAtMs = nowMs;
    const isPaused = line.queuedMs > QUEUE_MS_MAX;
    const pace = this.#pace * 2 ** (elapsedMs / (isPaused ? -HALVING_MS : DOUBLING_MS));
    this.#pace = Math.min(Math.max(pace, PACE.min), PACE.max);
    if (isPaused) return null;
    frame.offset += Math.ceil((this.#pace * kbps * elapsedMs) / 8);
    if (frame.offset >= bytes.length) this.#frame = null;
    const data = bytes.subarray(offset, frame.offset);
    return { type: 'piece', offset, total: bytes.length, data };
  }
}

/** Puts the pieces of a key frame together. The picture then travels on with the next packet. */
export class PieceReader {
  #bytes = new Uint8Array(0);
  #length = 0;
  #picture: EncodedVideo | null = null;

  /** Returns false if the piece is out of order, or completes something other than a picture. */
  add({ offset, total, data }: Piece): boolean {
    if (offset === 0) {
      this.#bytes = new Uint8Array(total);
      this.#length = 0;
    }
    if (offset !== this.#length || total !== this.#bytes.length) return false;
    this.#bytes.set(data, offset);
    this.#length += data.length;
    if (this.#length < total) return true;
    this.#picture = decodePacket(this.#bytes)?.video ?? null;
    return this.#picture !== null;
  }

  /** Adds the completed picture, if there is one, to a packet that has no newer one. */
  complete(packet: Packet): Packet {
    const video = this.#picture;
    this.#picture = null;
    return video?.epoch === packet.epoch && !packet.video ? { ...packet, video } : packet;
  }
}
