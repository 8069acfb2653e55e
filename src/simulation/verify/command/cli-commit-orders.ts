import { integer, oneOf, scheduleOf, type Values } from './cli-options.ts';
import {
  COMMIT_SCENARIOS,
  exploreCommitOrders,
  replayCommitOrder,
  type CommitOrdersOptions,
} from '../explorers/commit-orders.ts';

/** Parses the options. Throws `UsageError`. */
function commitOrdersOptionsOf(values: Values, seed: number): CommitOrdersOptions {
  return {
    scenario: oneOf('explore-commit-orders', values['explore-commit-orders'], COMMIT_SCENARIOS),
    seed,
    degree: integer('degree', values.degree, [2, 5]) ?? 3,
    lateCount: integer('late', values.late, [0, 3]) ?? 0,
    leadCount: integer('leads', values.leads, [0, 3]) ?? 1,
    crashCount: integer('crashes', values.crashes, [0, 3]) ?? 0,
    lostCount: integer('lost', values.lost, [0, 3]) ?? 0,
    scheduleCountMax: integer('schedules', values.schedules, [1, 10_000_000]) ?? 2_000,
  };
}

/** Explores orders, or replays one; reports each violation with the schedule that repeats it. */
export function commitOrdersRun(
  values: Values,
  seed: number,
  onProgress: (text: string, share: number) => void,
): {
  readonly figures: { readonly violations: number };
  readonly steps: readonly string[];
  readonly violations: readonly { readonly text: string; readonly schedule: readonly number[] }[];
} {
  const options = commitOrdersOptionsOf(values, seed);
  const schedule = scheduleOf(values);
  if (schedule) {
    const { steps, violations } = replayCommitOrder(options, schedule);
    const figures = { ...options, events: steps.length, violations: violations.length };
    return { figures, steps, violations: violations.map(text => ({ text, schedule })) };
  }
  const { found, ...figures } = exploreCommitOrders({ ...options, onProgress });
  const all = { ...options, ...figures, violations: found.length };
  return { figures: all, steps: [], violations: found };
}
