const WINDOW_MS = 5_000;
/** This share of the limit is kept for the base frames and the audio that are still to come. */
const RESERVED_RATIO = 0.75;
/** The same without key frames, for a window in which the next key frame is counted by its size. */
const DELTA_RATIO = 0.45;
/** The source sends a key frame every 2 s. It may arrive a little sooner after a delayed one. */
const KEY_DUE_MS = 1_900;
/** The next key frame is expected to be as large as the recent largest, which fades by this factor. */
const KEY_FADE_FACTOR = 0.9;

/** Counts the bytes that a node has sent in the last 5 s, and says whether more fit its limit. */
export class UploadWindow {
  /** The number of children that will get the next key frame. */
  copies = 0;
  /** The time and the bytes of each send, oldest first. */
  readonly #log: number[] = [];
  #bytes = 0;
  #limitKbps = 0;
  #formerKbps = 0;
  #formerUntilMs = 0;
  #keyBytes = 0;
  #keyDueAtMs = 0;

  /** A lower limit applies only after 5 s, because the window still holds what the higher one allowed. */
  setLimit(kbps: number, nowMs: number): void {
    if (kbps < this.#limitKbps) {
      this.#formerKbps = this.#kbpsAt(nowMs);
      this.#formerUntilMs = nowMs + WINDOW_MS;
    }
    this.#limitKbps = kbps;
  }

  /** Takes note of a key frame of the stream, to keep room for the next one. */
  onKeyFrame(bytes: number, nowMs: number): void {
    this.#keyBytes = Math.max(bytes, Math.round(KEY_FADE_FACTOR * this.#keyBytes));
    this.#keyDueAtMs = nowMs + KEY_DUE_MS;
  }

  fits(bytes: number, nowMs: number): boolean {
    const log = this.#log;
    while ((log[0] ?? nowMs) <= nowMs - WINDOW_MS) {
      log.shift();
      this.#bytes -= log.shift() ?? 0;
    }
    return (this.#bytes + bytes) * 8 <= this.#kbpsAt(nowMs) * WINDOW_MS;
  }

  /**
   * Whether the bytes fit, and also leave the reserve in each window that has begun. After a burst,
   * the upper layers thus give way early, and the base layer does not run into the limit later.
   */
  hasSpare(bytes: number, nowMs: number): boolean {
    const log = this.#log;
    const bytesPerMs = this.#kbpsAt(nowMs) / 8;
    let sum = bytes;
    for (let i = log.length - 2; i >= 0; i -= 2) {
      const remainingMs = (log[i] ?? 0) + WINDOW_MS - nowMs;
      if (remainingMs <= 0) break;
      sum += log[i + 1] ?? 0;
      const remaining = bytesPerMs * remainingMs;
      const keys = nowMs + remainingMs > this.#keyDueAtMs ? this.copies * this.#keyBytes : 0;
      const reserve = Math.max(RESERVED_RATIO * remaining, keys + DELTA_RATIO * remaining);
      if (sum + reserve > bytesPerMs * WINDOW_MS) return false;
    }
    return true;
  }

  add(bytes: number, nowMs: number): void {
    const log = this.#log;
    this.#bytes += bytes;
    if (log.at(-2) === nowMs) log.push((log.pop() ?? 0) + bytes);
    else log.push(nowMs, bytes);
  }

  #kbpsAt(nowMs: number): number {
    return Math.max(this.#limitKbps, nowMs < this.#formerUntilMs ? this.#formerKbps : 0);
  }
}
