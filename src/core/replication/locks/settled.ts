import * as v from 'valibot';
import { count, peerId } from '../../kernel/schema.ts';

/** The settled transactions of one run of a manager: all below `floor`, and those in `settled`. */
export const settledOf = v.object({
  manager: peerId,
  incarnation: count,
  floor: v.pipe(count, v.minValue(1)),
  settled: v.pipe(v.array(v.pipe(count, v.minValue(1))), v.maxLength(4_096)),
});

/** Runs of managers in one message. */
export const RUNS_MAX = 256;

export const settledRuns = v.pipe(v.array(settledOf), v.maxLength(RUNS_MAX));

export type SettledOf = v.InferOutput<typeof settledOf>;
