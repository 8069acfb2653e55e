import type { Frame } from '../../../src/services/streams/frame.ts';

/** A frame that takes longer than the largest playout buffer is too late. */
export const DEADLINE_MS = 1_000;
/** A picture depends on one of this many latest ones. */
const RECENT_MAX = 16;

/** What one viewer has received. Throws if a frame is out of order, or lacks the one it depends on. */
export class Screen {
  /** When the first picture of the current epoch came. */
  firstPictureAtMs: number | null = null;
  /** The counters since `reset`. Those of pictures cover only the ones captured since. */
  pictures = 0;
  latePictures = 0;
  sounds = 0;
  /** The longest times between the arrivals of two pictures, and of two audio frames. */
  pictureGapMsMax = 0;
  soundGapMsMax = 0;
  #sinceMs: number;
  /** The capture times of the base frames that came in time. */
  #baseTimesMs: number[] = [];
  #epoch = -1;
  #number = -1;
  #audioNumber = -1;
  /** Bit i is set if the picture `#number - i` has come. */
  #recent = 0;
  #pictureAtMs = Infinity;
  #soundAtMs = Infinity;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  reset(nowMs: number): void {
    this.#sinceMs = nowMs;
    this.pictures = this.latePictures = this.sounds = 0;
    this.#baseTimesMs = [];
    this.pictureGapMsMax = this.soundGapMsMax = 0;
  }

  /** The number of base frames captured up to this time that came in time. */
  baseInTimeUntil(untilMs: number): number {
    return this.#baseTimesMs.filter(ms => ms <= untilMs).length;
  }

  /** The time since the latest picture came; infinite if none has. */
  frozenMs(nowMs: number): number {
    return Math.abs(nowMs - this.#pictureAtMs);
  }

  /** `delayMs` is the true time since the capture. */
  show(frame: Frame, nowMs: number, delayMs: number): void {
    if (frame.epoch !== this.#epoch) this.#startEpoch(frame.epoch);
    if (frame.kind === 'audio') {
      if (frame.number <= this.#audioNumber) throw new Error(`audio ${frame.number} went back`);
      this.#audioNumber = frame.number;
      this.sounds++;
      this.soundGapMsMax = Math.max(this.soundGapMsMax, nowMs - this.#soundAtMs);
      this.#soundAtMs = nowMs;
      return;
    }
    const { number, dependsOn, layer } = frame;
    if (number <= this.#number) throw new Error(`picture ${number} came after ${this.#number}`);
    const age = this.#number - (dependsOn ?? 0);
    if (dependsOn !== null && (age < 0 || age >= RECENT_MAX || !(this.#recent & (1 << age)))) {
      throw new Error(`picture ${number} came without ${dependsOn}`);
    }
    const step = Math.min(number - this.#number, RECENT_MAX);
    this.#recent = ((this.#recent << step) & ((1 << RECENT_MAX) - 1)) | 1;
    this.#number = number;
    this.firstPictureAtMs ??= nowMs;
    this.pictureGapMsMax = Math.max(this.pictureGapMsMax, nowMs - this.#pictureAtMs);
    this.#pictureAtMs = nowMs;
    if (nowMs - delayMs < Math.max(this.#sinceMs, this.firstPictureAtMs)) return;
    this.pictures++;
    if (delayMs > DEADLINE_MS) this.latePictures++;
    else if (layer === 0) this.#baseTimesMs.push(nowMs - delayMs);
  }

  #startEpoch(epoch: number): void {
    if (epoch < this.#epoch) throw new Error(`epoch ${epoch} came after ${this.#epoch}`);
    this.#epoch = epoch;
    this.#number = this.#audioNumber = -1;
    this.#recent = 0;
    this.firstPictureAtMs = null;
  }
}
