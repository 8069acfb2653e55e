import * as v from 'valibot';
import { countSchema as count, listSchema } from '../../kit/claims/index.ts';
import { birthSchema, SCHEMAS, valueSchema } from './rows.ts';

/** The name of the handler for requests to hosts. */
export const HANDLER = 'tabring/objects/1';

const about = { type: v.string(), name: v.string() };
const shortText = v.pipe(v.string(), v.nonEmpty(), v.maxLength(256));

/** An argument: a value, or the reply of the call at this index of the same batch. */
const argument = v.object({ value: v.exactOptional(valueSchema), reply: v.exactOptional(count) });
export type Argument = v.InferOutput<typeof argument>;

const call = v.object({ method: v.string(), args: v.array(argument), id: v.nullable(shortText) });
export type BatchCall = v.InferOutput<typeof call>;

/** Calls of one session, to be run in order. */
const batch = v.object({
  ...about,
  kind: v.literal('batch'),
  session: shortText,
  number: count,
  birth: birthSchema,
  /** A revision that the caller knew before it first sent the batch. */
  since: count,
  calls: v.pipe(v.array(call), v.nonEmpty(), v.readonly()),
});
export type BatchRequest = v.InferOutput<typeof batch>;

/** Runs what is due: the alarm, the lease, the activation, and each sender's posts up to these. */
const wake = v.object({
  ...about,
  kind: v.literal('wake'),
  upTo: v.pipe(v.array(shortText), v.maxLength(64), v.readonly()),
});
export type WakeRequest = v.InferOutput<typeof wake>;

/** Asks a tab to become the host, if the epoch is still this one. */
const claim = v.object({
  ...about,
  kind: v.literal('claim'),
  epoch: count,
  reason: v.picklist(['create', 'failover', 'upgrade', 'move']),
});
export type ClaimRequest = v.InferOutput<typeof claim>;

/** Asks the host to pause briefly, so that another tab's transaction can commit. */
const pause = v.object({ ...about, kind: v.literal('pause') });

/** Asks whether the tab still keeps the `due` partition of a type. */
const keeper = v.object({ kind: v.literal('keeper'), type: v.string() });

export const requestSchema = v.variant('kind', [batch, wake, claim, pause, keeper]);
export type Request = v.InferOutput<typeof requestSchema>;

/**
 * - `moved`: the host, the birth or the status is not what the caller believed.
 * - `vacant`: this tab does not host the object, and cannot.
 * - `forgotten`: the host cannot tell whether the batch has run before.
 * - `frozen`, `busy`: try again later.
 * - `failing`: this tab cannot commit.
 * - `newer`: a post needs a newer version of the class.
 * - `lost`: there was no answer. Never sent; callers make it from a failed request.
 */
const REASONS = [
  'moved',
  'vacant',
  'forgotten',
  'frozen',
  'busy',
  'failing',
  'newer',
  'lost',
] as const;

export type Reason = (typeof REASONS)[number];

/** The object's head as the host knows it; null if there is none. */
const located = { location: v.exactOptional(v.nullable(SCHEMAS.location)) };
/** `mayHaveRun` is about this request alone, not about earlier tries. */
const unfinished = { ...located, mayHaveRun: v.boolean() };

export const answerSchema = v.variant('kind', [
  v.object({
    ...located,
    kind: v.literal('done'),
    replies: v.exactOptional(listSchema(SCHEMAS.reply)),
  }),
  v.object({ ...unfinished, kind: v.literal('refused'), reason: v.picklist(REASONS) }),
  v.object({ ...unfinished, kind: v.literal('failed'), error: SCHEMAS.error }),
]);
export type Answer = v.InferOutput<typeof answerSchema>;

export function refusal(reason: Reason, mayHaveRun = false): Answer {
  return { kind: 'refused', reason, mayHaveRun };
}
