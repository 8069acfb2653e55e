const WINDOW_MS = 2_000;

/** Measures a byte rate over the last whole window, which is as long as a group of pictures. */
export class RateMeter {
  kbps = 0;
  #bytes = 0;
  #sinceMs: number;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  tick(nowMs: number): void {
    if (nowMs - this.#sinceMs < WINDOW_MS) return;
    this.kbps = Math.round((this.#bytes * 8) / (nowMs - this.#sinceMs));
    this.#bytes = 0;
    this.#sinceMs = nowMs;
  }
}
