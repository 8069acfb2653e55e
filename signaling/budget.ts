/** How much of something may be used: a burst at once, and then so much a second. */
export class Budget {
  readonly #burst: number;
  readonly #perMs: number;
  #left: number;
  #now: number;

  constructor(rate: { readonly burst: number; readonly perSecond: number }, now: number) {
    this.#burst = rate.burst;
    this.#perMs = rate.perSecond / 1000;
    this.#left = rate.burst;
    this.#now = now;
  }

  /** Whether that much is left. */
  has(amount: number, now: number): boolean {
    this.#left = Math.min(this.#burst, this.#left + (now - this.#now) * this.#perMs);
    this.#now = now;
    return amount <= this.#left;
  }

  /** Whether the whole burst is left. */
  isUnused(now: number): boolean {
    return this.has(this.#burst, now);
  }

  /** False, and nothing taken, if that much is not left. */
  take(amount: number, now: number): boolean {
    if (!this.has(amount, now)) return false;
    this.#left -= amount;
    return true;
  }

  /** Takes that much even if it is not left. Returns the milliseconds until the debt is paid. */
  borrow(amount: number, now: number): number {
    this.has(amount, now);
    this.#left -= amount;
    return Math.max(0, -this.#left / this.#perMs);
  }
}
