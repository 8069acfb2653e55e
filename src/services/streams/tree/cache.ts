import { packetBytes, type Packet } from '../frame.ts';

/** Bounds for a stream whose key frames are rare, or that has no video. */
const BYTES_MAX = 6 * 1024 * 1024;
const PACKETS_MAX = 400;

/** A viewer that has missed more than this starts again from a key frame. */
const RESUME_MS_MAX = 2_000;
/** A longer burst of pictures would hold up the audio of a viewer that is already behind. */
const SLOW_RESUME_MS_MAX = 500;
const KEY_AGE_MS_MAX = 5_000;

/** The packets of the last two groups of pictures, for new children. */
export class Cache {
  #packets: Packet[] = [];
  #bytes = 0;
  /** The sequence number of the last key frame. */
  #lastKey = -1;

  add(packet: Packet, bytes: number): void {
    if (packet.video?.config) {
      const previousKey = this.#lastKey;
      this.#lastKey = packet.sequence;
      this.#keep(this.#packets.filter(({ sequence }) => sequence >= previousKey));
    }
    this.#packets.push(packet);
    this.#bytes += bytes;
    if (this.#bytes > BYTES_MAX || this.#packets.length > PACKETS_MAX) {
      this.#keep(this.#packets.slice(Math.ceil(this.#packets.length / 2)));
    }
  }

  /**
   * What a child needs that has the packets up to `after`: all later ones if it has missed little,
   * otherwise the last key frame and the base layer since. A slow child gets pictures only if it has
   * missed very little.
   */
  since(after: number | null, isSlow: boolean): Packet[] {
    const missed = this.#packets.filter(({ sequence }) => sequence > (after ?? -1));
    const missedMs = (missed.at(-1)?.sentMs ?? 0) - (missed[0]?.sentMs ?? 0);
    const canResume = after !== null && missedMs <= RESUME_MS_MAX;
    if (canResume && (!isSlow || missedMs <= SLOW_RESUME_MS_MAX)) return missed;
    if (isSlow) return canResume ? missed.map(packet => ({ ...packet, video: null })) : [];
    // The last key frame is of no use if the pictures have stopped long ago.
    const sinceMs = (missed.at(-1)?.sentMs ?? 0) - KEY_AGE_MS_MAX;
    return missed
      .filter(({ sequence, video }) => sequence >= this.#lastKey && video?.layer === 0)
      .filter(({ sentMs }) => sentMs >= sinceMs)
      .map(packet => ({ ...packet, audio: [] }));
  }

  dropPictures(): void {
    this.#keep(this.#packets.map(packet => ({ ...packet, video: null })));
  }

  #keep(packets: Packet[]): void {
    this.#packets = packets;
    this.#bytes = packets.reduce((sum, packet) => sum + packetBytes(packet), 0);
  }
}
