export type PaceConfig = {
  /** Number of calls under way before anything has been measured. */
  readonly firstCount: number;
  readonly countMax: number;
  /** How much longer than alone a call may take because of others beside it, as a factor. */
  readonly stretch: number;
  /** Durations below this always count as fast: users do not notice them. */
  readonly allowedMsMin: number;
};

export const PACE_CONFIG: PaceConfig = {
  firstCount: 8,
  countMax: 256,
  stretch: 2.5,
  allowedMsMin: 40,
};

/**
 * The duration of a lone call is that of the fastest in the last of these spans, and in this one. At the
 * beginning of each span one call runs without others of this peer: otherwise the duration of a lone call would
 * seem to grow.
 */
const SPAN_MS = 10_000;
const ALONE_MS_MAX = 1_000;

/** The factors by which the pace falls when calls take too long, and grows while they do not. */
const SLOWER = 0.7;
const FASTER = 1.25;

/**
 * The time until an answer, until that of a single copy, or until the effects have arrived at the slowest replica. A copy
 * may answer at once, so a majority would seem slow beside it.
 */
export type Measured = 'answer' | 'copy' | 'arrival';

/** Measures whether an operation takes much longer than it would alone. */
class Gauge {
  readonly #config: PaceConfig;
  #fastestMs = Infinity;
  #fastestBeforeMs = Infinity;
  #count = 0;
  #sumMs = 0;

  constructor(config: PaceConfig) {
    this.#config = config;
  }

  beginSpan(): void {
    this.#fastestBeforeMs = this.#fastestMs;
    this.#fastestMs = Infinity;
  }

  /** Adds a measurement. Returns the verdict on the last ones, once there are enough of them. */
  measure(tookMs: number, neededCount: number): 'slow' | 'fast' | null {
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    this.#count += 1;
    this.#sumMs += tookMs;
    if (this.#count < neededCount) return null;
    const { stretch, allowedMsMin } = this.#config;
    const aloneMs = Math.min(this.#fastestMs, this.#fastestBeforeMs);
    const isSlow = this.#sumMs / this.#count > Math.max(stretch * aloneMs, allowedMsMin);
    this.clear();
    return isSlow ? 'slow' : 'fast';
  }

  clear(): void {
    this.#count = 0;
    this.#sumMs = 0;
  }
}

/**
 * Decides how many calls a peer should have under way: more for as long as that does not make each take much
 * longer. A call that waits here costs nothing; one that waits inside the ring slows down all of its peers, and
 * is repeated. (Like delay-based congestion control: TCP Vegas, Brakmo and Peterson 1995; BBR, Cardwell et al.
 * 2016.)
 */
export class Pace {
  readonly #config: PaceConfig;
  readonly #gauges: Readonly<Record<Measured, Gauge>>;
  #count: number;
  /** Calls begun before the last change are not measured; for arrivals, only a slowdown counts as a change. */
  #changedMs = -Infinity;
  #slowedMs = -Infinity;
  #spanMs: number | null = null;
  /** Since when one call is to run alone, until it has been answered. */
  #aloneMs: number | null = null;
  #isLate = false;

  constructor(config: PaceConfig = PACE_CONFIG) {
    this.#config = config;
    const gauge = (): Gauge => new Gauge(config);
    this.#gauges = { answer: gauge(), copy: gauge(), arrival: gauge() };
    this.#count = config.firstCount;
  }

  /** The number of calls that may be under way. */
  get count(): number {
    return this.#aloneMs === null ? Math.floor(this.#count) : 1;
  }

  /** Records how long a call took. `isFull`: other calls have to wait. */
  measure(what: Measured, tookMs: number, isFull: boolean, nowMs: number): void {
    if (what !== 'arrival') this.#keepTime(tookMs, isFull, nowMs);
    if (nowMs - tookMs < (what === 'arrival' ? this.#slowedMs : this.#changedMs)) return;
    const verdict = this.#gauges[what].measure(tookMs, this.#count / 2);
    if (verdict === null) return;
    if (what === 'arrival') this.#isLate = verdict === 'slow';
    if (verdict === 'slow') return this.#slowDown(nowMs);
    if (what === 'arrival' || this.#isLate || !isFull) return;
    const faster = Math.max(this.#count + 1, this.#count * FASTER);
    this.#count = Math.min(this.#config.countMax, faster);
    this.#changedMs = nowMs;
  }

  /** Other calls do not wait for long for a lone call that is held up. */
  onTick(nowMs: number): void {
    if (this.#aloneMs !== null && nowMs - this.#aloneMs > ALONE_MS_MAX) this.#aloneMs = null;
  }

  #slowDown(nowMs: number): void {
    this.#count = Math.max(1, this.#count * SLOWER);
    this.#changedMs = nowMs;
    this.#slowedMs = nowMs;
    for (const gauge of Object.values(this.#gauges)) gauge.clear();
  }

  #keepTime(tookMs: number, isFull: boolean, nowMs: number): void {
    const wasAlone = this.#aloneMs !== null && nowMs - tookMs >= this.#aloneMs;
    if (wasAlone || !isFull) this.#aloneMs = null;
    this.#spanMs ??= nowMs;
    if (nowMs - this.#spanMs < SPAN_MS) return;
    this.#spanMs = nowMs;
    for (const gauge of Object.values(this.#gauges)) gauge.beginSpan();
    if (isFull) this.#aloneMs = nowMs;
  }
}
