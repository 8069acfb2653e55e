import { KBPS_FLOOR, RAISE_FACTOR } from './limits.ts';
import type { Totals } from './messages.ts';

const PERIOD_MS = 10_000;
const CUT_FACTOR = 0.75;
/** The longest wait before a raise, after raises that had to be taken back. */
const WAIT_MS_MAX = 320_000;

/** The source loop: chooses the video bitrate from the state of the whole audience. */
export class BitrateLoop {
  kbps: number;
  #kbpsMax: number;
  #judgedAtMs: number;
  #raisedAtMs = -Infinity;
  #cutAtMs = -Infinity;
  #waitMs = PERIOD_MS;

  constructor(kbpsMax: number, nowMs: number) {
    this.kbps = kbpsMax;
    this.#kbpsMax = kbpsMax;
    this.#judgedAtMs = nowMs;
  }

  /** Starts again from a new highest bitrate. */
  reset(kbpsMax: number): void {
    this.kbps = kbpsMax;
    this.#kbpsMax = kbpsMax;
    this.#waitMs = PERIOD_MS;
  }

  isDue(nowMs: number): boolean {
    return nowMs - this.#judgedAtMs >= PERIOD_MS;
  }

  /** Call it when `isDue`, with the totals of the whole tree and the viewers without a place. */
  update(totals: Totals, waiting: number, nowMs: number): void {
    this.#judgedAtMs = nowMs;
    const below = totals.viewers - (totals.levels[0] ?? 0);
    // Admitted viewers pay for a lower bitrate, so it must make places.
    const lacksPlaces = waiting > Math.max(0, totals.room) && totals.roomAtFloor > totals.room;
    if ((below > 0 && below >= totals.viewers / 5) || lacksPlaces) return this.#cut(nowMs);
    const isCalm = below <= totals.viewers / 10 && waiting === 0 && totals.roomIfRaised >= 0;
    if (!isCalm || this.kbps === this.#kbpsMax || nowMs - this.#cutAtMs < this.#waitMs) return;
    this.kbps = this.#nextKbps();
    this.#raisedAtMs = nowMs;
    if (this.kbps === this.#kbpsMax) this.#waitMs = Math.max(PERIOD_MS, this.#waitMs / 2);
  }

  /**
   * The steps are counted down from the highest bitrate, so that the last one is a whole step too.
   * Nodes report their room for a whole step, and a budget may have none beyond the highest bitrate.
   */
  #nextKbps(): number {
    let kbps = this.#kbpsMax;
    while (Math.floor(kbps / RAISE_FACTOR) > this.kbps) kbps /= RAISE_FACTOR;
    return Math.floor(kbps);
  }

  #cut(nowMs: number): void {
    const hasRaiseFailed = nowMs - this.#raisedAtMs < 3 * PERIOD_MS;
    if (hasRaiseFailed) this.#waitMs = Math.min(4 * this.#waitMs, WAIT_MS_MAX);
    this.kbps = Math.max(Math.min(KBPS_FLOOR, this.#kbpsMax), Math.round(this.kbps * CUT_FACTOR));
    this.#raisedAtMs = -Infinity;
    this.#cutAtMs = nowMs;
  }
}
