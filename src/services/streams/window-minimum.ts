/**
 * The least value of a sliding time window. Delays only add to the difference between two clocks, so
 * the least difference estimates their offset, and the window lets the estimate follow their drift.
 */
export class WindowMinimum {
  readonly #windowMs: number;
  /** Ascending in both time and value. */
  #candidates: { readonly atMs: number; readonly value: number }[] = [];

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /** Adds a value, and returns the minimum of the window that ends at `atMs`. */
  add(atMs: number, value: number): number {
    const candidates = this.#candidates;
    while ((candidates.at(-1)?.value ?? -Infinity) >= value) candidates.pop();
    while ((candidates[0]?.atMs ?? Infinity) < atMs - this.#windowMs) candidates.shift();
    candidates.push({ atMs, value });
    return candidates[0]?.value ?? value;
  }

  clear(): void {
    this.#candidates = [];
  }
}
