import * as v from 'valibot';
import { quantitySchema, finiteSchema } from '../schemas.ts';

const STRIKES = 3;
const REVERSAL_PERIODS = 20;
const STEPS_KEPT = 8;
const PAUSE_MS_MIN = 60_000;
const DOUBLINGS_MAX = 8;
/** A loop that has run for so many periods since its last suspension starts with the shortest pause again. */
const FORGIVING_PERIODS = 200;

const stepSchema = v.object({
  /** The number of the sample that led to the step. Periods of settling have no samples. */
  period: quantitySchema,
  direction: finiteSchema,
  /** How far the value was from the goal, and the setting, before the step. */
  distance: finiteSchema,
  setting: v.nullable(finiteSchema),
});
export type Step = v.InferOutput<typeof stepSchema>;

/** Rule 6, as plain data: the state of a ring loop's watchdog moves with the loop. */
export const watchdogSchema = v.object({
  steps: v.array(stepSchema),
  isLastJudged: v.boolean(),
  /** The number of the latest steps that each left the value further from the goal. */
  worseCount: quantitySchema,
  suspensions: quantitySchema,
  suspendedAtPeriod: quantitySchema,
});
export type Watchdog = v.InferOutput<typeof watchdogSchema>;

export const NEW_WATCHDOG: Watchdog = {
  steps: [],
  isLastJudged: true,
  worseCount: 0,
  suspensions: 0,
  suspendedAtPeriod: 0,
};

/** Why a loop is suspended, and the last good setting. */
export interface Verdict {
  readonly why: string;
  readonly setting: number | null;
}

/** Judges the last step, once, by the first steady distance after it. */
export function judged(dog: Watchdog, distance: number): Watchdog {
  const last = dog.steps.at(-1);
  if (!last || (dog.isLastJudged && distance > 0)) return dog;
  const worseCount = distance > last.distance ? dog.worseCount + 1 : 0;
  return { ...dog, isLastJudged: true, worseCount };
}

export function withStep(dog: Watchdog, step: Step): Watchdog {
  return { ...dog, steps: [...dog.steps, step].slice(-STEPS_KEPT), isLastJudged: false };
}

export function verdictOnHarm({ steps, worseCount }: Watchdog): Verdict | null {
  if (worseCount < STRIKES) return null;
  return { why: 'three steps made things worse', setting: steps.at(-STRIKES)?.setting ?? null };
}

/** Call it with the step that the loop is about to take. */
export function verdictOnReversals({ steps }: Watchdog, period: number): Verdict | null {
  const reversals = steps.filter(
    (step, at) =>
      period - step.period < REVERSAL_PERIODS &&
      step.direction === -(steps[at - 1]?.direction ?? 0),
  );
  if (reversals.length < STRIKES) return null;
  const best = reversals.reduce((a, b) => (b.distance < a.distance ? b : a));
  return { why: 'it reversed three times within twenty periods', setting: best.setting };
}

/** The watchdog after a suspension, and the length of the pause. */
export function suspended(dog: Watchdog, period: number, everyMs: number): [Watchdog, number] {
  const earlier = period - dog.suspendedAtPeriod > FORGIVING_PERIODS ? 0 : dog.suspensions;
  const pauseMs =
    Math.max(PAUSE_MS_MIN, REVERSAL_PERIODS * everyMs) * 2 ** Math.min(earlier, DOUBLINGS_MAX);
  return [{ ...NEW_WATCHDOG, suspensions: earlier + 1, suspendedAtPeriod: period }, pauseMs];
}
