/** Output within this share of the target needs no correction. */
const TOLERANCE = 0.1;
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
      if (Math.abs(ratio - 1) > TOLERANCE) {
        const step = Math.min(1 / ratio, 1 + TOLERANCE);
        this.#factor = Math.min(1, Math.max(FACTOR_MIN, this.#factor * step));
      }
    }
    this.#group = { startMs: nowMs, targetKbps, bytes: 0 };
    return Math.round(targetKbps * this.#factor);
  }
}
