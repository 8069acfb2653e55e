import { median } from '../numbers.ts';
import type { Cost, Goal } from './definition.ts';

/** The convergence rules that a demonstration may turn off: rule 3 and rule 6. */
export const OPTIONAL_RULES = ['ownership', 'watchdog'] as const;
export type OptionalRule = (typeof OPTIONAL_RULES)[number];

/** Rule 1: smoothed samples in a row that must miss the goal. */
const MISSES_NEEDED = 3;
const WINDOW = 3;
/** Rule 3: how much slower an outer loop must be. */
export const OUTER_SLOWNESS_MIN = 5;
/** Rule 5: the share of the tabs that must have answered. */
export const COVERAGE_MIN = 0.9;

export type Side = 'above' | 'below' | 'inside';

export function sideOf(value: number, { min = -Infinity, max = Infinity }: Goal): Side {
  return value > max ? 'above' : value < min ? 'below' : 'inside';
}

/** How far the value is from the band. */
export function distanceOf(value: number, { min = -Infinity, max = Infinity }: Goal): number {
  return Math.max(0, value - max, min - value);
}

export interface Trend {
  readonly value: number;
  readonly side: Side;
  /** Enough samples agree on the side. */
  readonly isSteady: boolean;
}

/** Rule 1. The median ignores a single spike and, unlike an average, returns exactly to a bound such as 0. */
export class Hysteresis {
  #samples: number[] = [];
  #side: Side = 'inside';
  #count = 0;

  add(sample: number, goal: Goal): Trend {
    this.#samples = [...this.#samples, sample].slice(-WINDOW);
    const value = this.#samples.length < WINDOW ? sample : median(this.#samples);
    const side = sideOf(value, goal);
    this.#count = side === this.#side ? this.#count + 1 : 1;
    this.#side = side;
    return { value, side, isSteady: this.#count >= MISSES_NEEDED && sideOf(sample, goal) === side };
  }

  reset(): void {
    this.#samples = [];
    this.#count = 0;
  }
}

export interface Range {
  readonly min: number;
  readonly max: number;
  readonly stepMax: number;
}

export function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max);
}

/** Rule 2: the setting after one bounded step. A setting outside the range only moves towards it. */
export function stepFrom(setting: number, change: number, { min, max, stepMax }: Range): number {
  const target = setting + clamp(change, -stepMax, stepMax);
  return clamp(target, Math.min(min, setting), Math.max(max, setting));
}

/** Rule 7. Each move lowers a cost that has a lower bound, so the moves end. */
export function isWorthwhile({ before, after, move }: Cost): boolean {
  return before - after > move;
}
