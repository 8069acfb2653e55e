import * as v from 'valibot';
import { countSchema, listSchema, type Valid } from '../../../kit/claims/index.ts';
import type { Value } from '../../../index.ts';
import { Occurrences } from './cron.ts';

/** An occurrence that is noticed later than this was missed. A takeover takes far less. */
const LATE_MS = 60_000;
/** Tabs agree on the time to within this. */
const AHEAD_MS = 60_000;
const SPAN_COUNT_MAX = 16;

const spanSchema = v.object({ fromMs: v.number(), toMs: v.number() });
type Span = Valid<typeof spanSchema>;

/** A row `job/<name>` of the queue's control partition. */
export const jobSchema = v.object({
  cron: v.string(),
  timeZone: v.string(),
  catchUp: countSchema,
  body: v.custom<Value>(body => body !== undefined),
  key: v.string(),
  /** All occurrences up to this time have been sent or skipped. */
  doneMs: v.number(),
  /** The first occurrence after that. */
  nextMs: v.nullable(v.number()),
  /** The latest unbroken runs of sent occurrences. They are not sent again if the time is set back. */
  sent: listSchema(spanSchema),
});
export type Job = Valid<typeof jobSchema>;

/** Whether the time has been set back, so that the job must be moved back too. */
export function isAhead({ doneMs }: Job, nowMs: number): boolean {
  return doneMs > nowMs + AHEAD_MS;
}

/** When `advance` has something to do. */
export function dueMsOf(job: Job, nowMs: number): number {
  return isAhead(job, nowMs) ? -Infinity : (job.nextMs ?? Infinity);
}

/** The occurrences to send now, at most `countMax`, and the row that records them. */
export function advance(
  job: Job,
  { nowMs, countMax }: { readonly nowMs: number; readonly countMax: number },
): { readonly job: Job; readonly timesMs: readonly number[] } {
  const occurrences = new Occurrences(job);
  const timesMs: number[] = [];
  let { sent } = job;
  let doneMs = firstKeptMs(job, occurrences, nowMs);
  let nextMs = occurrences.after(doneMs);
  for (let count = 0; nextMs !== null && nextMs <= nowMs && count < countMax; count++) {
    const atMs = nextMs;
    if (!sent.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs)) {
      timesMs.push(atMs);
      sent = withSent(sent, { previousMs: doneMs, atMs });
    }
    nextMs = occurrences.after(atMs);
    doneMs = atMs;
  }
  return { job: { ...job, doneMs, nextMs, sent }, timesMs };
}

/** The time after which occurrences are sent: `doneMs`, unless some were missed or the time has been set back. */
function firstKeptMs(job: Job, occurrences: Occurrences, nowMs: number): number {
  const { doneMs, nextMs, catchUp } = job;
  if (isAhead(job, nowMs)) return nowMs;
  if (nextMs === null || nextMs > nowMs - LATE_MS) return doneMs;
  const oldestMs = occurrences.upTo(nowMs, catchUp).at(-1) ?? Infinity;
  const startMs = Math.min(oldestMs - 1, nowMs - LATE_MS);
  return startMs < nextMs ? doneMs : startMs;
}

function withSent(
  sent: readonly Span[],
  { previousMs, atMs }: { readonly previousMs: number; readonly atMs: number },
): Span[] {
  const run = sent.find(({ toMs }) => toMs === previousMs);
  return [...sent.filter(span => span !== run), { fromMs: run?.fromMs ?? atMs, toMs: atMs }]
    .sort((a, b) => a.toMs - b.toMs)
    .slice(-SPAN_COUNT_MAX);
}
