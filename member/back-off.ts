const WAIT_MS = 1_000;
/** After this long without trouble the pause is the shortest again. */
const WELL_MS = 120_000;

/** Pauses that double while something keeps failing soon after its start. */
export class BackOff {
  readonly #waitMsMax: number;
  #waitMs = WAIT_MS / 2;
  #startedAtMs = performance.now();

  constructor(waitMsMax = 60_000) {
    this.#waitMsMax = waitMsMax;
  }

  next(): number {
    const wasWell = performance.now() - this.#startedAtMs > WELL_MS;
    this.#waitMs = wasWell ? WAIT_MS : Math.min(2 * this.#waitMs, this.#waitMsMax);
    this.#startedAtMs = performance.now() + this.#waitMs;
    return this.#waitMs;
  }
}
