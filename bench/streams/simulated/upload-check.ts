import { copyKbps, placesFor } from '../../../src/services/streams/tree/limits.ts';

const WINDOW_MS = 5_000;

/**
 * Checks at each send that a tab's packets of the last 5 s are within its budget. One more copy of
 * the stream is allowed only if the tab has had more children than places in that time.
 */
export class UploadCheck {
  /** The highest upload so far, as a share of what was allowed. */
  ratioMax = 0;
  readonly #budgetKbps: number;
  readonly #timesMs: number[] = [];
  readonly #sizes: number[] = [];
  #bytes = 0;
  #children = 0;
  #extraKbps = 0;
  #extraUntilMs = 0;
  #hasExtra = false;

  constructor(budgetKbps: number) {
    this.#budgetKbps = budgetKbps;
  }

  /** Takes note of a change in the number of children, or of the stream's bitrate. */
  update(childrenAdded: number, kbps: number, nowMs: number): void {
    if (this.#hasExtra) this.#extraUntilMs = nowMs + WINDOW_MS;
    this.#children += childrenAdded;
    this.#hasExtra = this.#children > placesFor(this.#budgetKbps, kbps);
    if (this.#hasExtra) this.#extraKbps = Math.max(this.#extraKbps, copyKbps(kbps));
  }

  add(bytes: number, nowMs: number): void {
    const [timesMs, sizes] = [this.#timesMs, this.#sizes];
    if (timesMs.at(-1) === nowMs) sizes[sizes.length - 1]! += bytes;
    else {
      timesMs.push(nowMs);
      sizes.push(bytes);
    }
    this.#bytes += bytes;
    for (; timesMs[0]! <= nowMs - WINDOW_MS; timesMs.shift()) this.#bytes -= sizes.shift()!;
    const extraKbps = this.#hasExtra || nowMs < this.#extraUntilMs ? this.#extraKbps : 0;
    const ratio = (this.#bytes * 8) / WINDOW_MS / (this.#budgetKbps + extraKbps);
    if (ratio > 1) throw new Error(`a tab has uploaded ${ratio} times its budget at ${nowMs} ms`);
    if (ratio > this.ratioMax) this.ratioMax = ratio;
  }
}
