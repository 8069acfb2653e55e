import { packetBytes, type Packet } from '../frame.ts';

/** Bounds for a stream whose key frames are rare, or that has no video. */
const AGE_MS_MAX = 5_000;
const BYTES_MAX = 6 * 1024 * 1024;
const PACKETS_MAX = 1_000;

/** A viewer that has missed more than this starts again from a key frame. */
const RESUME_MS_MAX = 2_000;

/** The packets of the last two groups of pictures, for new children. */
export class Cache {
  readonly #packets: Packet[] = [];
  #bytes = 0;
  /** The sequence numbers of the last two key frames. */
  #lastKey = -1;
  #previousKey = -1;

  add(packet: Packet, bytes: number): void {
    if (packet.video?.config) [this.#previousKey, this.#lastKey] = [this.#lastKey, packet.sequence];
    this.#packets.push(packet);
    this.#bytes += bytes;
    for (let first = this.#packets[0]; first; first = this.#packets[0]) {
      const isOld = first.sequence < this.#previousKey || packet.sentMs - first.sentMs > AGE_MS_MAX;
      if (!isOld && this.#bytes <= BYTES_MAX && this.#packets.length <= PACKETS_MAX) return;
      this.#bytes -= packetBytes(first);
      this.#packets.shift();
    }
  }

  /**
   * What a child needs that has the packets up to `after`: all later ones if it has missed little,
   * otherwise the last key frame and the base layer since.
   */
  since(after: number | null): Packet[] {
    const missed = this.#packets.filter(({ sequence }) => sequence > (after ?? -1));
    const missedMs = (missed.at(-1)?.sentMs ?? 0) - (missed[0]?.sentMs ?? 0);
    if (after !== null && missedMs <= RESUME_MS_MAX) return missed;
    return missed
      .filter(({ sequence, video }) => sequence >= this.#lastKey && video?.layer === 0)
      .map(packet => ({ ...packet, audio: [] }));
  }
}
