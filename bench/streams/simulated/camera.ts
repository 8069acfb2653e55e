import type { Layer } from '../../../src/streams/frame.ts';
import type { AudioInput, VideoInput } from '../../../src/streams/tree/contract.ts';

export const FRAME_MS = 1_000 / 30;
export const AUDIO_MS = 20;
const GROUP_FRAMES = 60;
const PATTERN: readonly Layer[] = [0, 2, 1, 2];
const CONFIG = { codec: 'vp8', width: 640, height: 360 };
const ZEROS = new Uint8Array(1 << 20);

/**
 * Frames with the sizes of VP8 in `L1T3`: the layers take 56, 17 and 27 % of the bytes, and at
 * 600 kbit/s a key frame has 20 to 45 kB.
 */
export class Camera {
  readonly #random: () => number;
  #count = 0;
  #keyShare = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  video(kbps: number, captureMs: number): VideoInput {
    const index = this.#count++ % GROUP_FRAMES;
    const layer = PATTERN[index % PATTERN.length]!;
    if (index === 0) this.#keyShare = 0.133 + 0.167 * this.#random();
    const delta = [(0.56 - this.#keyShare) / 14, 0.17 / 15, 0.27 / 30][layer]!;
    const share = index === 0 ? this.#keyShare : delta * (0.8 + 0.4 * this.#random());
    const groupBytes = (kbps * GROUP_FRAMES * FRAME_MS) / 8;
    const data = ZEROS.subarray(0, Math.round(share * groupBytes));
    return { captureMs, layer, config: index === 0 ? CONFIG : null, data };
  }

  audio(captureMs: number): AudioInput {
    return { captureMs, channels: 1, data: ZEROS.subarray(0, 80) };
  }
}
