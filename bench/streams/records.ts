/* What a viewer has shown and played of the test picture, and the figures that follow from it. */
import { FRAME_MS, isBeep, NUMBER_COUNT } from '../../src/services/streams/test-pattern.ts';
import { BEEP_HZ, TONE_HZ } from '../../src/services/streams/test-picture.ts';

export interface Picture {
  /** The time of day at which it was shown. */
  readonly atMs: number;
  /** The number in its pixels; null if that is unreadable. */
  readonly number: number | null;
  readonly width: number;
  /** The correlation of its texture with the original, up to 1. */
  readonly likeness?: number;
}

/** 20 ms of sound. */
export interface Sound {
  /** The time of day at which its middle was heard. */
  readonly atMs: number;
  /** 0 for silence. */
  readonly hz: number;
}

/** Correct pictures are above 0.9, and those decoded without their reference mostly below 0.6. */
const LIKENESS_MIN = 0.75;

export function isWrong({ number, likeness = 1 }: Picture): boolean {
  return number === null || !(likeness >= LIKENESS_MIN);
}

/** The time from drawing to showing. A frame's number is the time of day at which it was drawn. */
export function delayMsOf({ atMs, number }: Picture): number {
  return number === null ? Infinity : (atMs - number * FRAME_MS) % (NUMBER_COUNT * FRAME_MS);
}

export function longestGapMs(pictures: readonly Pick<Picture, 'atMs'>[]): number {
  return pictures.reduce(
    (most, { atMs }, i) => Math.max(most, atMs - (pictures[i - 1]?.atMs ?? atMs)),
    0,
  );
}

export function heardShare(sounds: readonly Sound[]): number {
  return sounds.filter(({ hz }) => hz > 0).length / sounds.length;
}

/** The player changes its speed by up to 1.5 %. */
const isNear = (hz: number, wanted: number): boolean => Math.abs(hz / wanted - 1) < 0.03;

export const isTone = ({ hz }: Sound): boolean => isNear(hz, TONE_HZ);
export const isBeepTone = ({ hz }: Sound): boolean => isNear(hz, BEEP_HZ);

/** For each beep, how much later it was heard than its picture was shown. */
export function skewsMs(pictures: readonly Picture[], sounds: readonly Sound[]): number[] {
  const lit = pictures.filter(({ number }) => number !== null && isBeep(number));
  return sounds.flatMap((sound, i) => {
    // The piece between the two tones has the start of the beep in it.
    const [before, between] = [sounds[i - 2], sounds[i - 1]];
    if (!before || !between || !isBeepTone(sound) || !isTone(before) || isBeepTone(between)) {
      return [];
    }
    const heardMs =
      between.atMs + 10 - (20 * Math.max(0, between.hz - TONE_HZ)) / (BEEP_HZ - TONE_HZ);
    const picture = lit.find(({ atMs }) => Math.abs(atMs - heardMs) < 500);
    return picture ? [heardMs - picture.atMs + (picture.number! % 30) * FRAME_MS] : [];
  });
}

/** When the frame of a timestamp has passed a point. */
export interface Passage {
  readonly timestamp: number;
  readonly atMs: number;
}

export interface Records {
  readonly pictures: Picture[];
  readonly sounds: Sound[];
  readonly encoded: Passage[];
  readonly arrived: Passage[];
}
