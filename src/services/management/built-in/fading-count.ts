const HALF_LIFE_MS = 600_000;

/** A count of events that halves every ten minutes. */
export class FadingCount {
  #count = 0;
  #lastMs = -Infinity;

  /** When the last event was added. */
  get lastMs(): number {
    return this.#lastMs;
  }

  at(nowMs: number): number {
    return this.#count * 0.5 ** ((nowMs - this.#lastMs) / HALF_LIFE_MS);
  }

  add(count: number, nowMs: number): void {
    if (count <= 0) return;
    this.#count = this.at(nowMs) + count;
    this.#lastMs = nowMs;
  }
}
