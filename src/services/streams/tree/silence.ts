const SILENCE_MS_MIN = 400;
const SILENCE_MS_MAX = 1_500;
/** A long gap between messages raises the limit, and is forgotten at this pace. */
const HALF_LIFE_MS = 8_000;
/** A tick this late means that this tab was busy, and messages may be waiting for it. */
const LATE_TICK_MS = 250;

/** Decides when a parent has been silent for too long. The limit follows the gaps that the viewer sees. */
export class Silence {
  #heardAtMs = 0;
  #tickedAtMs = 0;
  #gapMsMax = 0;

  get #limitMs(): number {
    return Math.min(Math.max(SILENCE_MS_MIN, 1.5 * this.#gapMsMax), SILENCE_MS_MAX);
  }

  /** Starts to watch a new parent. */
  reset(nowMs: number): void {
    this.#heardAtMs = nowMs;
    this.#tickedAtMs = nowMs;
  }

  hear(nowMs: number): void {
    const gapMs = Math.min(nowMs - this.#heardAtMs, SILENCE_MS_MAX);
    if (gapMs > this.#gapMsMax) this.#gapMsMax = gapMs;
    this.#heardAtMs = nowMs;
  }

  /** Call it at each tick. On a slow line, one key frame can take most of the highest limit. */
  isTooLong(nowMs: number, isLineSlow: boolean): boolean {
    const elapsedMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    this.#gapMsMax *= Math.max(0, 1 - (Math.LN2 * elapsedMs) / HALF_LIFE_MS);
    if (elapsedMs > LATE_TICK_MS) return false;
    return nowMs - this.#heardAtMs > (isLineSlow ? SILENCE_MS_MAX : this.#limitMs);
  }

  /** The viewer has left its parent for silence. That may have been a false alarm. */
  onAlarm(): void {
    this.#gapMsMax = Math.max(this.#gapMsMax, this.#limitMs);
  }
}
