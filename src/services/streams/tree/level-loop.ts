import type { EncodedVideo } from '../frame.ts';
import { LEVELS } from './contract.ts';

export const KEY_FRAMES = LEVELS.indexOf('key-frames');
const LOWEST = LEVELS.length - 1;

/** A longer queue is congestion, unless it is short-lived. */
const QUEUE_MS_MAX = 200;
/** A key frame or a retransmission makes a queue that drains within this time. */
const BURST_MS = 600;
/**
 * A queue of this length, after this time of congestion, stops the video until it has drained, so
 * that audio gets through. The queue is measured at its head: a new message would wait much longer.
 */
const OVERFLOW = { queuedMs: 450, congestedMs: 400 };

const CALM_MS = 5_000;
/** The calm after a step up, before the next one. It covers two key frames. */
const CLIMB_MS = 4_000;
const RETRY_MS_MAX = 15_000;

/** Whether a level includes the picture. */
export function includes(level: number, { layer, config }: EncodedVideo): boolean {
  return level < KEY_FRAMES ? layer + level <= 2 : level === KEY_FRAMES && config !== null;
}

/**
 * The edge loop: chooses the level of one child from the queue of its pipe. It steps down when the
 * queue stays long, and up after a calm time. A step up that fails is tried again later each time.
 */
export class LevelLoop {
  /** An index of `LEVELS`. */
  level: number;
  /** Whether no picture should be sent now. */
  isOverflowing = false;
  #calmSinceMs: number;
  #congestedSinceMs: number | null = null;
  #raisedAtMs = -Infinity;
  /** The level whose last try has failed, and when it may be tried again. */
  #failed = { level: -1, waitMs: CALM_MS, untilMs: 0 };

  constructor(level: number, nowMs: number) {
    this.level = level;
    this.#calmSinceMs = nowMs;
  }

  /** `isLineSlow`: the line is known not to carry more than key frames. */
  update(queuedMs: number, isLineSlow: boolean, nowMs: number): void {
    if (queuedMs <= QUEUE_MS_MAX) {
      this.#congestedSinceMs = null;
      this.isOverflowing = false;
      if (this.level === KEY_FRAMES && isLineSlow) return;
      if (this.level > 0 && this.#hasWaited(nowMs)) this.#stepUp(nowMs);
      return;
    }
    this.#congestedSinceMs ??= nowMs;
    const isSlow = this.level >= KEY_FRAMES;
    const congestedMs = nowMs - this.#congestedSinceMs;
    const isStanding = congestedMs >= (isSlow ? 2 : 1) * BURST_MS;
    const overflows =
      !this.isOverflowing && queuedMs > OVERFLOW.queuedMs && congestedMs >= OVERFLOW.congestedMs;
    if (overflows) this.isOverflowing = true;
    // An overflow empties the queue by itself, which must not pass for a level that fits.
    if (isStanding || (overflows && !isSlow)) this.#stepDown(overflows, nowMs);
  }

  #hasWaited(nowMs: number): boolean {
    if (this.level - 1 === this.#failed.level && nowMs < this.#failed.untilMs) return false;
    const isClimbing = this.#raisedAtMs === this.#calmSinceMs;
    return nowMs - this.#calmSinceMs >= (isClimbing ? CLIMB_MS : CALM_MS);
  }

  #stepUp(nowMs: number): void {
    this.level--;
    this.#calmSinceMs = nowMs;
    this.#raisedAtMs = nowMs;
  }

  #stepDown(hasOverflowed: boolean, nowMs: number): void {
    if (nowMs - this.#raisedAtMs < 2 * CALM_MS) {
      const lastMs = this.#failed.level === this.level ? this.#failed.waitMs : CALM_MS;
      const waitMs = Math.min(lastMs + CALM_MS, RETRY_MS_MAX);
      this.#failed = { level: this.level, waitMs, untilMs: nowMs + waitMs };
    } else if (hasOverflowed && this.level > 0) {
      // Fewer frames have not helped. Each level above `KEY_FRAMES` sends the same key frames whole.
      this.level = Math.max(this.level, KEY_FRAMES - 1);
    }
    this.level = Math.min(this.level + 1, LOWEST);
    this.#raisedAtMs = -Infinity;
    this.#calmSinceMs = nowMs;
    this.#congestedSinceMs = nowMs;
  }
}
