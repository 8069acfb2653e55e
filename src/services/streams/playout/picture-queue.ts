import type { EncodedVideo } from '../frame.ts';

/** Of frames this much older than the newest due frame, only the base layer is decoded. */
const STALE_MS = 120;
/** Ten seconds at the highest frame rate. The oldest frame is dropped beyond that. */
const LENGTH_MAX = 600;

/**
 * Holds the encoded pictures of one epoch until they are due, and selects those to decode. VP8 and
 * VP9 decoders accept a frame whose reference is missing, and show a wrong picture. Hence:
 *
 * 1. A frame is released only after the frame that it depends on.
 * 2. Frames are released in the order of their numbers.
 */
export class PictureQueue {
  #frames: EncodedVideo[] = [];
  #newestNumber = -1;
  /** The last released frame of each layer since the key frame. A decoder keeps no others. */
  #references: number[] = [];

  /** The capture time of the next frame; infinite if there is none. */
  get nextMs(): number {
    return this.#frames[0]?.captureMs ?? Infinity;
  }

  push(frame: EncodedVideo): void {
    if (frame.number <= this.#newestNumber) return;
    this.#newestNumber = frame.number;
    if (this.#frames.push(frame) > LENGTH_MAX) this.#frames.shift();
  }

  /** Drops the frames before the last key frame that is due. */
  trim(positionMs: number): void {
    const key = this.#frames.findLastIndex(frame => frame.config && frame.captureMs <= positionMs);
    if (key > 0) this.#frames.splice(0, key);
  }

  /** Removes the frames that are due, and returns those that the decoder needs to show the newest. */
  take(positionMs: number): EncodedVideo[] {
    this.trim(positionMs);
    const dueCount = this.#frames.findLastIndex(frame => frame.captureMs <= positionMs) + 1;
    const due = this.#frames.splice(0, dueCount);
    const staleMs = (due.at(-1)?.captureMs ?? 0) - STALE_MS;
    return due.filter(frame => {
      const isWanted = frame.layer === 0 || frame.captureMs > staleMs;
      if (!isWanted) return false;

      return this.#release(frame);
    });
  }

  /** Releases nothing until the next key frame, for a new decoder. */
  awaitKeyFrame(): void {
    this.#references = [];
  }

  #release({ number, layer, dependsOn }: EncodedVideo): boolean {
    if (dependsOn === null) this.#references = [];
    else if (!this.#references.includes(dependsOn)) return false;
    this.#references[layer] = number;
    return true;
  }
}
