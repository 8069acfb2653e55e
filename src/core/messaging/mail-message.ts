import * as v from 'valibot';
import type { MessageOf } from '../kernel/message-family.ts';
import { count, peerId, quantity } from '../kernel/schema.ts';

/** Maximum encoded size of a message, a request, a reply, a broadcast or a publication. */
export const PAYLOAD_BYTES_MAX = 64 * 2 ** 10;

/** Maximum length of an error's text that is sent back to the requester; longer ones are cut. */
export const FAILURE_CHARS_MAX = 1_024;

export const payloadBytes = v.custom<Uint8Array>(
  bytes => bytes instanceof Uint8Array && bytes.length <= PAYLOAD_BYTES_MAX,
);

/** The name of a handler, such as `chess/1`. */
export const handlerName = v.pipe(v.string(), v.minLength(1), v.maxLength(64));

/**
 * A message for `to`. Routed to the position of `to`: if another peer is responsible there, it forwards the
 * message over a link to `to`, or answers that `to` is not there. Its origin is the first of the trail;
 * `incarnation` and `number` tell its repetitions from other messages of that origin.
 */
const mailSend = v.object({
  type: v.literal('mail.send'),
  to: peerId,
  incarnation: count,
  number: count,
  payload: payloadBytes,
});

/** I have received it, now or before. */
const mailSendOk = v.object({ type: v.literal('mail.sendOk') });

/** The peer that this was for is not at the position where it was expected. */
const mailNotHere = v.object({ type: v.literal('mail.notHere') });

/** Run your handler with this, at most once; only if you are still the run `toIncarnation`. */
const mailRequest = v.object({
  type: v.literal('mail.request'),
  to: peerId,
  toIncarnation: count,
  incarnation: count,
  number: count,
  /** All requests of the origin below this number are settled: what is kept for them may be dropped. */
  settled: count,
  /** How long the origin repeats the request, milliseconds. */
  withinMs: quantity,
  /** The name of the handler; without it the handler without a name is meant. */
  handler: v.exactOptional(handlerName),
  payload: payloadBytes,
});

/** The handler's reply. */
const mailReply = v.object({ type: v.literal('mail.reply'), payload: payloadBytes });

/** The handler is still at work; the reply goes to the latest repetition. */
const mailRunning = v.object({ type: v.literal('mail.running') });

/** I am another run of this peer than the one you asked: the request was not executed. */
const mailOtherRun = v.object({
  type: v.literal('mail.otherRun'),
  incarnation: count,
});

/**
 * There will be no reply. `handler`: it threw an error; `noHandler`: there is none; `busy`: too many requests
 * are under way here, and this one was not executed; `stale`: the request is too old to tell whether it was
 * executed before.
 */
export const mailFailed = v.object({
  type: v.literal('mail.failed'),
  reason: v.picklist(['handler', 'noHandler', 'busy', 'stale']),
  text: v.pipe(v.string(), v.maxLength(FAILURE_CHARS_MAX)),
  /** What the handler threw, encoded, with its fields, causes and stack. */
  error: v.exactOptional(payloadBytes),
});

export const mailRoutedSchemas = [
  mailSend,
  mailSendOk,
  mailNotHere,
  mailRequest,
  mailReply,
  mailRunning,
  mailOtherRun,
  mailFailed,
] as const;

export type MailSend = v.InferOutput<typeof mailSend>;
export type MailRequest = v.InferOutput<typeof mailRequest>;
export type MailFailed = v.InferOutput<typeof mailFailed>;
export type MailAnswer = Exclude<MessageOf<typeof mailRoutedSchemas>, MailSend | MailRequest>;
