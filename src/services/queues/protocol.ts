/*
 * Requests to the consumer of a lane. They save time and commits; safety never depends on them.
 */

import * as v from 'valibot';
import { countSchema } from '../../kit/claims/index.ts';
import { TabringError, type PeerId, type Tabring, type Value } from '../../index.ts';
import { countEntries, segmentSchema, type SegmentName, type SegmentRow } from './rows.ts';
import type { LaneStats } from './types.ts';

export const HANDLER = 'tabring/queues/1';

/** A segment with its name. */
export type Segment = SegmentName & SegmentRow;

export type LaneSummary = { readonly [K in Exclude<keyof LaneStats, 'consumer'>]: LaneStats[K] };

export type Question =
  /** Store this segment, unless the lane is too full for it. */
  | { readonly type: 'store'; readonly segment: Segment; readonly hasDroppable: boolean }
  /** Does the lane still run? The tab that asks consumes `load` lanes, and could take it. */
  | { readonly type: 'check'; readonly load: number }
  /** Catch up with all commits so far, and describe the lane. */
  | { readonly type: 'sync' }
  /** Leave the lane alone for this time, so that a purge does not conflict with it. */
  | { readonly type: 'hold'; readonly forMs: number };

export type Request = Question & { readonly queue: string; readonly lane: number };

export type Reply =
  | { readonly type: 'stored'; readonly duplicates: readonly number[]; readonly fill: number }
  | { readonly type: 'refused'; readonly fill: number }
  | { readonly type: 'summary'; readonly summary: LaneSummary }
  /** `no-session`: the sender's row is gone. `yielding`: the lane will go to the tab that asks. */
  | { readonly type: 'no-session' | 'running' | 'yielding' }
  /** `absent`: nothing was done. `unknown`: the request may have had its effect, or have it later. */
  | { readonly type: 'absent' | 'unknown' };

const place = { queue: v.string(), lane: countSchema };
const name = v.object({ session: v.pipe(v.string(), v.regex(/^s\w{1,63}$/)), number: countSchema });
const segment = v.custom<Segment>(value => v.is(name, value) && v.is(segmentSchema, value));

export const requestSchema: v.GenericSchema<Request> = v.variant('type', [
  v.object({ ...place, type: v.literal('store'), segment, hasDroppable: v.boolean() }),
  v.object({ ...place, type: v.literal('check'), load: countSchema }),
  v.object({ ...place, type: v.literal('sync') }),
  v.object({ ...place, type: v.literal('hold'), forMs: v.pipe(countSchema, v.maxValue(60_000)) }),
]);

const summary = v.object({
  ...countEntries,
  waiting: countSchema,
  fill: v.number(),
  isPaused: v.boolean(),
  isBlocked: v.boolean(),
});

const replySchema: v.GenericSchema<Reply> = v.variant('type', [
  v.object({ type: v.literal('stored'), duplicates: v.array(countSchema), fill: v.number() }),
  v.object({ type: v.literal('refused'), fill: v.number() }),
  v.object({ type: v.literal('summary'), summary }),
  v.object({ type: v.picklist(['no-session', 'running', 'yielding', 'absent', 'unknown']) }),
]);

/** Errors after which the handler has certainly not run. */
const UNHANDLED: ReadonlySet<string> = new Set(['unreachable', 'no-handler', 'busy']);

/** Asks the holder of a lane. A failed request is answered with `absent` or `unknown`. */
export async function askHolder(
  ring: Tabring,
  holder: PeerId,
  request: Request,
  timeoutMs: number,
): Promise<Reply> {
  try {
    const reply = await ring.request(holder, request as Value, { handler: HANDLER, timeoutMs });
    return v.is(replySchema, reply) ? reply : { type: 'unknown' };
  } catch (error) {
    if (!(error instanceof TabringError)) throw error;
    if (UNHANDLED.has(error.code)) return { type: 'absent' };
    if (error.code === 'invalid-argument') throw error;
    return { type: 'unknown' };
  }
}
