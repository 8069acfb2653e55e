import type { Layer } from '../../../src/services/streams/frame.ts';
import type { AudioInput, VideoInput } from '../../../src/services/streams/tree/contract.ts';

const GROUP_MS = 2_000;
const PATTERN: readonly Layer[] = [0, 2, 1, 2];
const CONFIG = { codec: 'vp8', width: 640, height: 360 };
const ZEROS = new Uint8Array(1 << 20);

/**
 * Frames with the sizes of VP8 in `L1T3`: the layers take 56, 17 and 27 % of the bytes, and at
 * 600 kbit/s a key frame has 20 to 45 kB.
 */
export class Camera {
  readonly frameMs: number;
  readonly audioMs: number;
  readonly #groupFrames: number;
  readonly #sound: Uint8Array;
  readonly #random: () => number;
  #count = 0;
  #keyShare = 0;

  /** A `frameRate` below 30 has longer audio frames too, so that the same bytes take fewer messages. */
  constructor(random: () => number, frameRate = 30) {
    this.frameMs = 1_000 / frameRate;
    this.audioMs = frameRate < 30 ? this.frameMs : 20;
    this.#groupFrames = (frameRate * GROUP_MS) / 1_000;
    this.#sound = ZEROS.subarray(0, Math.round((32 * this.audioMs) / 8));
    this.#random = random;
  }

  video(kbps: number, captureMs: number): VideoInput {
    const index = this.#count++ % this.#groupFrames;
    const layer = PATTERN[index % PATTERN.length]!;
    if (index === 0) this.#keyShare = 0.133 + 0.167 * this.#random();
    const bases = this.#groupFrames / PATTERN.length;
    const delta = [(0.56 - this.#keyShare) / (bases - 1), 0.17 / bases, 0.135 / bases][layer]!;
    const share = index === 0 ? this.#keyShare : delta * (0.8 + 0.4 * this.#random());
    const groupBytes = (kbps * GROUP_MS) / 8;
    const data = ZEROS.subarray(0, Math.round(share * groupBytes));
    return { captureMs, layer, config: index === 0 ? CONFIG : null, data };
  }

  audio(captureMs: number): AudioInput {
    return { captureMs, channels: 1, data: this.#sound };
  }
}
