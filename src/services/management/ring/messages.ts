import * as v from 'valibot';
import { countSchema, peerSchema } from '../../../kit/claims/index.ts';
import { SPACE, type AskResult } from '../../../index.ts';
import { groupsSchema } from '../aggregation/groups.ts';
import type { Coverage } from '../aggregation/query-result.ts';
import { RANKS } from '../loop/definition.ts';
import { actionSchema, entrySchema } from '../loop/record.ts';
import { COVERAGE_MIN } from '../loop/rules.ts';
import { LOOP_STATES } from '../loop/status.ts';
import { sumOf } from '../numbers.ts';
import { decodedSchema, quantitySchema, finiteSchema, nameSchema } from '../schemas.ts';

/** The names of the handlers. The host asks all tabs with the first three. */
export const HANDLERS = {
  round: 'tabring/management/round/1',
  claim: 'tabring/management/claim/1',
  collect: 'tabring/management/collect/1',
  apply: 'tabring/management/apply/1',
  lease: 'tabring/management/lease/1',
} as const;

export const ASK_TIMEOUT_MS = 5_000;
export const QUERIES_MAX = 32;

/** The authority of a host. Epochs of networks that were founded apart cannot be compared, so each has a `birth`. */
const termSchema = v.object({ birth: nameSchema, epoch: countSchema });
export type Term = v.InferOutput<typeof termSchema>;

const resultSchema = v.object({
  rows: v.array(v.array(decodedSchema)),
  answered: countSchema,
  unanswered: countSchema,
  ageMs: quantitySchema,
  isTruncated: v.boolean(),
});
export type PackedResult = v.InferOutput<typeof resultSchema>;

const summarySchema = v.object({
  name: nameSchema,
  state: v.picklist(LOOP_STATES),
  reason: v.string(),
  sample: v.nullable(v.object({ atMs: finiteSchema, value: finiteSchema })),
  journal: v.array(entrySchema),
});
export type LoopSummary = v.InferOutput<typeof summarySchema>;

/** The question of a round. It carries the results of the round before. */
export const roundSchema = v.object({
  term: termSchema,
  queries: v.pipe(
    v.array(v.object({ sql: v.string(), result: v.nullable(resultSchema) })),
    v.maxLength(2 * QUERIES_MAX),
  ),
  loops: v.array(summarySchema),
  /** The goals that ring loops have set: the inner loop, and the middle of its band. */
  goals: v.array(v.tuple([nameSchema, finiteSchema])),
});
export type Round = v.InferOutput<typeof roundSchema>;

export const roundAnswerSchema = v.object({
  /** One for each query of the question. */
  answers: v.array(groupsSchema),
  /** The positions of the queries that a tab still wants. This renews their leases. */
  wanted: v.array(countSchema),
  isWatched: v.boolean(),
});
export type RoundAnswer = v.InferOutput<typeof roundAnswerSchema>;

/** `request` takes a ring loop's domain in every tab, `release` takes that back, and `settle` ends the turn. */
export const claimSchema = v.object({
  term: termSchema,
  step: v.picklist(['request', 'release', 'settle']),
  claimant: v.object({ name: nameSchema, domain: nameSchema, rank: v.picklist(RANKS) }),
  holdMs: quantitySchema,
  waitMs: quantitySchema,
});
export type ClaimMessage = v.InferOutput<typeof claimSchema>;

export const claimAnswerSchema = v.object({
  /** A loop that is in the way in some tab. */
  blocker: v.nullable(nameSchema),
  isMerging: v.boolean(),
  isMajorityMissing: v.boolean(),
});
export type ClaimAnswer = v.InferOutput<typeof claimAnswerSchema>;

export const collectSchema = v.object({ loop: nameSchema, question: decodedSchema });

export const reportsSchema = v.object({
  reports: v.array(v.tuple([peerSchema, decodedSchema])),
  isTruncated: v.boolean(),
});
export type PackedReports = v.InferOutput<typeof reportsSchema>;

export const applySchema = v.object({ term: termSchema, loop: nameSchema, action: actionSchema });
export type ApplyMessage = v.InferOutput<typeof applySchema>;

/** Asks the host to run a query; null only asks for a round. The reply is the reason for a refusal, or null. */
export const leaseSchema = v.nullable(v.string());

/** Tabs that have no manager are not part of the table, as far as the answer names them. */
export function coverageOf({ answered, unanswered, failures, unreached }: AskResult): Coverage {
  const unmanaged = failures.filter(({ code }) => code === 'no-handler').length;
  // The number of tabs in a range that did not report is unknown, and is estimated from its width.
  const share = sumOf(unreached, ({ from, to }) => ((to - from + SPACE) % SPACE) / SPACE);
  const estimate = Math.round(((answered + unanswered) * share) / Math.max(0.01, 1 - share));
  return {
    answered,
    unanswered: Math.max(0, unanswered - unmanaged) + Math.max(unreached.length, estimate),
  };
}

/** Rule 5: what is wrong with an answer of so few tabs, or null. */
export function flawOf(data: Coverage & { readonly isTruncated?: boolean }): string | null {
  const total = data.answered + data.unanswered;
  if (data.answered < COVERAGE_MIN * total) {
    return `only ${data.answered} of ${total} tabs answered`;
  }
  return data.isTruncated ? 'the answers of the tabs are too large' : null;
}
