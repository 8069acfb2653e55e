/** The weight of a new measurement in the mean, and in the mean deviation. (RFC 6298.) */
const MEAN_GAIN = 1 / 8;
const DEVIATION_GAIN = 1 / 4;

/** Hardly any answer that comes at all takes longer than the mean plus this many deviations. */
const DEVIATION_COUNT = 4;

/** Estimates how long an operation usually takes, from earlier measurements. */
export class UsualTime {
  #meanMs: number | null = null;
  #deviationMs = 0;

  measure(tookMs: number): void {
    if (this.#meanMs === null) {
      this.#meanMs = tookMs;
      this.#deviationMs = tookMs / 2;
      return;
    }
    const errorMs = tookMs - this.#meanMs;
    this.#deviationMs += (Math.abs(errorMs) - this.#deviationMs) * DEVIATION_GAIN;
    this.#meanMs += errorMs * MEAN_GAIN;
  }

  /** Null before anything was measured. */
  get meanMs(): number | null {
    return this.#meanMs;
  }

  /** An operation that takes longer than this has most likely failed; 0 before anything was measured. */
  get longMs(): number {
    return (this.#meanMs ?? 0) + DEVIATION_COUNT * this.#deviationMs;
  }
}
