import * as v from 'valibot';
import { SIGNAL_CHARS_MAX } from './link.ts';

/** A candidate is one line of about a hundred characters. */
const CANDIDATE_CHARS_MAX = 1024;

const candidate = v.pipe(
  v.object({
    candidate: v.pipe(v.string(), v.maxLength(CANDIDATE_CHARS_MAX)),
    sdpMid: v.nullish(v.pipe(v.string(), v.maxLength(16)), null),
    sdpMLineIndex: v.nullish(v.literal(0), null), // There is only one media line.
  }),
  v.check(({ sdpMid, sdpMLineIndex }) => sdpMid !== null || sdpMLineIndex !== null),
);

const signalSchema = v.variant('type', [
  v.object({ type: v.picklist(['offer', 'answer']), sdp: v.pipe(v.string(), v.check(isDataOnly)) }),
  v.object({ type: v.literal('candidate'), candidate }),
]);

/** Signals between the two sides of a negotiation; nothing else is ever passed on. */
export type Signal = v.InferOutput<typeof signalSchema>;

/** Encodes a signal; null if it is not a valid one or too long to be sent. */
export function formatSignal(signal: unknown): string | null {
  const ours = asSignal(signal);
  const text = ours === null ? '' : JSON.stringify(ours);
  return text === '' || text.length > SIGNAL_CHARS_MAX ? null : text;
}

/** Decodes a text of `formatSignal`; null for any other text. Never throws. */
export function parseSignal(text: string): Signal | null {
  if (typeof text !== 'string' || text.length > SIGNAL_CHARS_MAX) return null;
  try {
    return asSignal(JSON.parse(text));
  } catch {
    return null; // Not JSON.
  }
}

/** Copies the known fields of a signal, and drops the others. */
function asSignal(signal: unknown): Signal | null {
  const parsed = v.safeParse(signalSchema, signal, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}

/** Whether the description has only a data channel: a peer must not make us receive audio or video. */
function isDataOnly(sdp: string): boolean {
  const media = sdp.match(/^m=.*$/gm) ?? [];
  return media.length === 1 && media.every(line => line.startsWith('m=application '));
}
