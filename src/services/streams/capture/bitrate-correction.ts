/** Output within these shares of the target needs no correction. A full relay has little room above it. */
const RATIO_MIN = 0.9;
const RATIO_MAX = 1.02;
const STEP_UP_MAX = 1.1;
const FACTOR_MIN = 0.25;
/** A shorter measurement is mostly its key frame. */
const SPAN_MS_MIN = 1_500;

/** An encoder whose output exceeds this share for this many groups is at its lowest quality. */
const FLOOR = { ratio: 1.1, groupCount: 3 };
/** The sides of the picture, as shares of the wanted size. */
const SCALES = [1, 0.75, 0.5, 0.375, 0.25];
/** The scene may have become simpler, so the next larger size is tried again after this time. */
const RETRY_MS = 120_000;

/**
 * Corrects an encoder that produces more than it is set to; Firefox's can produce twice as much.
 * The setting never exceeds the target, so a still picture does not prepare a later burst. Where a
 * lower setting does not help, the picture becomes smaller.
 */
export class BitrateCorrection {
  /** The output of the last measured group of frames. */
  measuredKbps = 0;
  #factor = 1;
  #group: { readonly startMs: number; readonly targetKbps: number; bytes: number } | null = null;
  /** The latest groups that all exceeded `FLOOR.ratio`, and the factor before them. */
  #excess = { groupCount: 0, factor: 1 };
  /** The least output of each size that was given up, largest size first. */
  readonly #floors: { readonly kbps: number; readonly atMs: number }[] = [];

  /** The share of the wanted width and height to encode. It changes only in `startGroup`. */
  get scale(): number {
    return SCALES[this.#floors.length] ?? 1;
  }

  /** Counts the encoder's output. */
  add(bytes: number): void {
    if (this.#group) this.#group.bytes += bytes;
  }

  /** Starts a group of frames, and returns the encoder's setting for it in kbit/s. */
  startGroup(nowMs: number, targetKbps: number): number {
    const group = this.#group;
    if (group && nowMs - group.startMs >= SPAN_MS_MIN) {
      this.measuredKbps = (8 * group.bytes) / (nowMs - group.startMs);
      this.#correct(this.measuredKbps / group.targetKbps, nowMs);
    }
    const floor = this.#floors.at(-1);
    if (floor && (targetKbps >= floor.kbps || nowMs - floor.atMs >= RETRY_MS)) this.#floors.pop();
    this.#group = { startMs: nowMs, targetKbps, bytes: 0 };
    return Math.round(targetKbps * this.#factor);
  }

  #correct(ratio: number, nowMs: number): void {
    if (ratio < RATIO_MIN || ratio > RATIO_MAX) {
      const step = Math.min(1 / ratio, STEP_UP_MAX);
      this.#factor = Math.min(1, Math.max(FACTOR_MIN, this.#factor * step));
    }
    if (ratio <= FLOOR.ratio) {
      this.#excess = { groupCount: 0, factor: this.#factor };
    } else if (++this.#excess.groupCount >= FLOOR.groupCount) {
      if (this.#floors.length === SCALES.length - 1) return;
      this.#floors.push({ kbps: this.measuredKbps, atMs: nowMs });
      this.#factor = this.#excess.factor;
      this.#excess.groupCount = 0;
    }
  }
}
