/** The weight of the latest interval in the mean. */
const WEIGHT = 0.1;

/**
 * Counts the shown pictures and the freezes between them. As in WebRTC's statistics, a freeze is an
 * interval of three times the mean, and at least 150 ms above it.
 */
export class FreezeCounter {
  pictures = 0;
  freezes = 0;
  #meanMs: number | null = null;
  #lastMs: number | null = null;

  /** The time of the last picture; minus infinity after a pause. */
  get lastMs(): number {
    return this.#lastMs ?? -Infinity;
  }

  add(nowMs: number): void {
    this.pictures++;
    const intervalMs = this.#lastMs === null ? null : nowMs - this.#lastMs;
    this.#lastMs = nowMs;
    if (intervalMs === null) return;
    const meanMs = this.#meanMs ?? intervalMs;
    if (intervalMs >= Math.max(3 * meanMs, meanMs + 150)) this.freezes++;
    this.#meanMs = meanMs + WEIGHT * (intervalMs - meanMs);
  }

  /** The time until the next picture is not a freeze. */
  pause(): void {
    this.#lastMs = null;
  }
}
