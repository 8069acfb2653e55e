/** Output within these shares of the target needs no correction. A full relay has little room above it. */
const RATIO_MIN = 0.9;
const RATIO_MAX = 1.02;
const STEP_UP_MAX = 1.1;
const FACTOR_MIN = 0.25;
/** A shorter measurement is mostly its key frame. */
const SPAN_MS_MIN = 1_500;

/**
 * Corrects an encoder that produces more than it is set to; Firefox's can produce twice as much.
 * The setting never exceeds the target, so a still picture does not prepare a later burst.
 */
export class BitrateCorrection {
  /** The output of the last measured group of frames. */
  measuredKbps = 0;
  #factor = 1;
  #group: { readonly startMs: number; readonly targetKbps: number; bytes: number } | null = null;

  /** Counts the encoder's output. */
  add(bytes: number): void {
    if (this.#group) this.#group.bytes += bytes;
  }

  /** Starts a group of frames, and returns the encoder's setting for it in kbit/s. */
  startGroup(nowMs: number, targetKbps: number): number {
    const group = this.#group;
    if (group && nowMs - group.startMs >= SPAN_MS_MIN) {
      this.measuredKbps = (8 * group.bytes) / (nowMs - group.startMs);
      const ratio = this.measuredKbps / group.targetKbps;
      if (ratio < RATIO_MIN || ratio > RATIO_MAX) {
        const step = Math.min(1 / ratio, STEP_UP_MAX);
        this.#factor = Math.min(1, Math.max(FACTOR_MIN, this.#factor * step));
      }
    }
    this.#group = { startMs: nowMs, targetKbps, bytes: 0 };
    return Math.round(targetKbps * this.#factor);
  }
}
