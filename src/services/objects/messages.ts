import * as v from 'valibot';
import { countSchema as count } from '../../kit/claims/index.ts';
import type { ErrorData } from './errors.ts';
import { birthSchema, SCHEMAS, valueSchema, type Location, type Reply, type Slot } from './rows.ts';

/** The name of the handler for requests to hosts. */
export const HANDLER = 'tabring/objects/1';

/** An argument: a value, or the reply of the call at this index of the same batch. */
export type Argument = Slot & { readonly reply?: number };

export type BatchCall = {
  readonly method: string;
  readonly args: readonly Argument[];
  readonly id: string | null;
};

type About = { readonly type: string; readonly name: string };

/** Calls of one session, to be run in order. */
export type BatchRequest = About & {
  readonly kind: 'batch';
  readonly session: string;
  readonly number: number;
  readonly birth: string;
  /** A revision that the caller knew before it first sent the batch. */
  readonly since: number;
  readonly calls: readonly BatchCall[];
};

/** Runs what is due: the alarm, the lease, the activation, and each sender's posts up to these. */
export type WakeRequest = About & { readonly kind: 'wake'; readonly upTo: readonly string[] };

/** Asks a tab to become the host, if the epoch is still this one. */
export type ClaimRequest = About & {
  readonly kind: 'claim';
  readonly epoch: number;
  readonly reason: 'create' | 'failover' | 'upgrade' | 'move';
};

export type Request =
  | BatchRequest
  | WakeRequest
  | ClaimRequest
  /** Asks the host to pause briefly, so that another tab's transaction can commit. */
  | (About & { readonly kind: 'pause' })
  /** Asks whether the tab still keeps the `due` partition of a type. */
  | { readonly kind: 'keeper'; readonly type: string };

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

export type Answer = {
  /** The object's head as the host knows it; null if there is none. */
  readonly location?: Location | null;
} & (
  | { readonly kind: 'done'; readonly replies?: readonly Reply[] }
  /** `mayHaveRun` is about this request alone, not about earlier tries. */
  | { readonly kind: 'refused'; readonly reason: Reason; readonly mayHaveRun: boolean }
  | { readonly kind: 'failed'; readonly error: ErrorData; readonly mayHaveRun: boolean }
);

const about = { type: v.string(), name: v.string() };
const shortText = v.pipe(v.string(), v.nonEmpty(), v.maxLength(256));
const argument = v.object({ value: v.exactOptional(valueSchema), reply: v.exactOptional(count) });
const call = v.object({ method: v.string(), args: v.array(argument), id: v.nullable(shortText) });

export const requestSchema: v.GenericSchema<Request> = v.variant('kind', [
  v.object({
    ...about,
    kind: v.literal('batch'),
    session: shortText,
    number: count,
    birth: birthSchema,
    since: count,
    calls: v.pipe(v.array(call), v.nonEmpty()),
  }),
  v.object({
    ...about,
    kind: v.literal('wake'),
    upTo: v.pipe(v.array(shortText), v.maxLength(64)),
  }),
  v.object({
    ...about,
    kind: v.literal('claim'),
    epoch: count,
    reason: v.picklist(['create', 'failover', 'upgrade', 'move']),
  }),
  v.object({ ...about, kind: v.literal('pause') }),
  v.object({ kind: v.literal('keeper'), type: v.string() }),
]);

const located = { location: v.exactOptional(v.nullable(SCHEMAS.location)) };
const unfinished = { ...located, mayHaveRun: v.boolean() };

export const answerSchema: v.GenericSchema<Answer> = v.variant('kind', [
  v.object({
    ...located,
    kind: v.literal('done'),
    replies: v.exactOptional(v.array(SCHEMAS.reply)),
  }),
  v.object({ ...unfinished, kind: v.literal('refused'), reason: v.picklist(REASONS) }),
  v.object({ ...unfinished, kind: v.literal('failed'), error: SCHEMAS.error }),
]);

export function refusal(reason: Reason, mayHaveRun = false): Answer {
  return { kind: 'refused', reason, mayHaveRun };
}
