import * as v from 'valibot';
import type { Value } from '../../../index.ts';
import {
  BYTES_MAX,
  countsThatFit,
  fitGroups,
  mergeGroups,
  NO_GROUPS,
} from '../aggregation/groups.ts';
import {
  claimAnswerSchema,
  reportsSchema,
  roundAnswerSchema,
  type ClaimAnswer,
  type PackedReports,
  type RoundAnswer,
} from './messages.ts';

/** Answers come from other tabs. If one is not valid, the merge throws and `ask` counts its tabs as unanswered. */
function checked<T>(
  schema: v.GenericSchema<T>,
  merge: (a: T, b: T) => T,
): (a: Value, b: Value) => T {
  return (a, b) =>
    merge(v.parse(schema, a, { abortEarly: true }), v.parse(schema, b, { abortEarly: true }));
}

export const mergeRoundAnswers = checked<RoundAnswer>(roundAnswerSchema, (a, b) => {
  const merged = a.answers.map((groups, at) => mergeGroups(groups, b.answers[at] ?? NO_GROUPS));
  return {
    answers: fitGroups(merged),
    wanted: [...new Set([...a.wanted, ...b.wanted])],
    isWatched: a.isWatched || b.isWatched,
  };
});

export const mergeClaimAnswers = checked<ClaimAnswer>(claimAnswerSchema, (a, b) => ({
  blocker: a.blocker ?? b.blocker,
  isMerging: a.isMerging || b.isMerging,
  isMajorityMissing: a.isMajorityMissing || b.isMajorityMissing,
}));

export const mergeReports = checked<PackedReports>(reportsSchema, (a, b) => {
  const reports = [...a.reports, ...b.reports].sort(([x], [y]) => (x < y ? -1 : 1));
  return fitReports({ reports, isTruncated: a.isTruncated || b.isTruncated });
});

export function fitReports({ reports, isTruncated }: PackedReports): PackedReports {
  const [count = 0] = countsThatFit([reports], BYTES_MAX);
  return { reports: reports.slice(0, count), isTruncated: isTruncated || count < reports.length };
}
