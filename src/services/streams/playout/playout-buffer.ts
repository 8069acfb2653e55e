import { WindowMinimum } from '../window-minimum.ts';

export const BUFFER_MS_MIN = 150;
const BUFFER_MS_MAX = 1_000;
/** The limit on a line that exceeds the usual one again and again: there each key frame holds up the sound. */
const SLOW_LINE_MS_MAX = 3_000;
/** A delay that grows in smaller steps shows a line that has become slow, not a stall. */
const STEP_MS_MAX = BUFFER_MS_MAX - BUFFER_MS_MIN;
/** On a slow line, each try of a higher level delays the sound by more than `lateMs`. Tries recur within `memoryMs`. */
const STALL = { lateMs: 500, memoryMs: 30_000 };
/** Covers decoding, and the way to the audio worklet. */
const MARGIN_MS = 40;
const WINDOW_MS = 10_000;
const QUANTILE = 0.95;
const QUANTILE_INTERVAL_MS = 500;
/** How much faster than real time the stream plays while the buffer shrinks. Sound shows it sooner. */
const SHRINK = { withSound: 0.01, silent: 0.1 };

interface Arrival {
  readonly atMs: number;
  readonly transitMs: number;
  readonly baseMs: number;
}

/**
 * Decides which capture time is played when. A frame's transit is its arrival on the local clock
 * minus its capture on the source's. The least recent transit is the base: it holds the offset of
 * the clocks, and follows their drift. Frames play at base + buffer.
 *
 * 1. The buffer covers the 95th percentile of transit above the base.
 * 2. It grows at once for a frame that would be late, and shrinks slowly.
 * 3. A burst of old frames, after a join or a long stall, does not grow it. Long stalls that
 *    recur do, and so does a growing delay: skipping to the present would lose much of the sound.
 * 4. Below the top level, sound keeps the delay of a stall, because the next key frame will need it.
 */
export class PlayoutBuffer {
  /** The least size of the buffer. */
  bufferMsMin = BUFFER_MS_MIN;
  /** Whether the viewer gets less than the whole stream. */
  isLevelLowered = false;
  readonly #base = new WindowMinimum(WINDOW_MS);
  #arrivals: Arrival[] = [];
  #last: Arrival | null = null;
  #bufferMs = 0;
  #overflowAtMs = -Infinity;
  #stalledAtMs = -Infinity;
  #jitter = { ms: 0, atMs: -Infinity };

  get bufferMs(): number {
    return Math.max(this.#bufferMs, this.bufferMsMin);
  }

  /** The capture time that is due at `nowMs`; minus infinity before the first frame. */
  positionAt(nowMs: number): number {
    return this.#last ? nowMs - this.#last.baseMs - this.bufferMs : -Infinity;
  }

  /** Records the arrival of a frame of either track. */
  add(captureMs: number, nowMs: number, hasSound: boolean): void {
    const transitMs = nowMs - captureMs;
    const lateMs = transitMs - (this.#last?.baseMs ?? transitMs);
    const isFallingBehind = lateMs > BUFFER_MS_MAX && lateMs < this.bufferMs + STEP_MS_MAX;
    const hasStalled = lateMs > STALL.lateMs || nowMs - this.#stalledAtMs < STALL.memoryMs;
    const keepsDelay = hasSound && this.isLevelLowered && hasStalled;
    const isSlowLine = keepsDelay || isFallingBehind || nowMs - this.#overflowAtMs < WINDOW_MS;
    const bufferMsMax = Math.max(isSlowLine ? SLOW_LINE_MS_MAX : BUFFER_MS_MAX, this.bufferMsMin);
    // No buffer bridges this delay: start again from this frame.
    if (lateMs > bufferMsMax) this.reset();
    if (lateMs > BUFFER_MS_MAX) this.#overflowAtMs = nowMs;
    if (lateMs > STALL.lateMs) this.#stalledAtMs = nowMs;

    const baseMs = this.#base.add(nowMs, transitMs);
    const arrival = { atMs: nowMs, transitMs, baseMs };
    const last = this.#last ?? arrival;
    this.#last = arrival;
    this.#arrivals.push(arrival);
    const shrinkMs = (nowMs - last.atMs) * (hasSound ? SHRINK.withSound : SHRINK.silent);
    // A rising base takes over delay that the buffer has covered so far.
    const riseMs = baseMs - last.baseMs;
    const keptMs = this.bufferMs - (keepsDelay ? riseMs : shrinkMs + Math.max(0, riseMs));
    const neededMs = Math.max(this.#jitterMs(arrival), transitMs - baseMs) + MARGIN_MS;
    this.#bufferMs = Math.min(bufferMsMax, Math.max(keptMs, neededMs));
  }

  /** Forgets the timeline, for a new epoch. */
  reset(): void {
    this.#base.clear();
    this.#arrivals = [];
    this.#last = null;
    this.#bufferMs = 0;
    this.#overflowAtMs = -Infinity;
    this.#stalledAtMs = -Infinity;
    this.#jitter = { ms: 0, atMs: -Infinity };
  }

  #jitterMs({ atMs, baseMs }: Arrival): number {
    const isFresh = atMs - this.#jitter.atMs < QUANTILE_INTERVAL_MS;
    if (isFresh && baseMs <= (this.#arrivals.at(-2)?.baseMs ?? baseMs) + 1) return this.#jitter.ms;
    this.#arrivals = this.#arrivals.filter(arrival => arrival.atMs > atMs - WINDOW_MS);
    // A frame is compared with the base of its time, so each frame of a burst counts as punctual.
    const jitters = Float64Array.from(
      this.#arrivals,
      arrival => arrival.transitMs - Math.max(arrival.baseMs, baseMs),
    ).sort();
    this.#jitter = { ms: jitters[Math.floor(QUANTILE * jitters.length)] ?? 0, atMs };
    return this.#jitter.ms;
  }
}
