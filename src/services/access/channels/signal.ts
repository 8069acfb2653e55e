import * as v from 'valibot';
import { PAGE_ID_PATTERN } from '../../../runtime/bootstrap/page-id.ts';
import { incomingCall, type IncomingCall } from '../../../runtime/tunnel/frames.ts';

/** A description of one data channel has about 500 characters, and a candidate about 200. */
const SDP_CHARS_MAX = 16 * 1024;
const CANDIDATE_CHARS_MAX = 2_048;

const src = v.pipe(v.string(), v.regex(PAGE_ID_PATTERN));

/** Only data: a description with audio or video would start the browser's media engine for a stranger. */
const sdp = v.pipe(
  v.string(),
  v.maxLength(SDP_CHARS_MAX),
  v.check(text => text.match(/^m=\S*/gm)?.join() === 'm=application'),
);

const candidate = v.object({
  candidate: v.pipe(v.string(), v.maxLength(CANDIDATE_CHARS_MAX)),
  sdpMid: v.nullable(v.pipe(v.string(), v.maxLength(64))),
});

const messageSchema = v.variant('type', [
  v.object({ type: v.picklist(['OPEN', 'HEARTBEAT']) }),
  v.object({ type: v.picklist(['OFFER', 'ANSWER']), src, payload: v.object({ sdp }) }),
  v.object({ type: v.literal('CANDIDATE'), src, payload: candidate }),
  v.object({ type: v.picklist(['LEAVE', 'EXPIRE']), src }),
  v.object({ type: v.literal('CALL'), payload: incomingCall }),
]);

/** What two pages tell each other through the signaling server. `LEAVE` refuses an offer; the server sends `EXPIRE`. */
export type Signal =
  | { readonly type: 'OFFER' | 'ANSWER'; readonly payload: { readonly sdp: string } }
  | {
      readonly type: 'CANDIDATE';
      readonly payload: { readonly candidate: string; readonly sdpMid: string | null };
    }
  | { readonly type: 'LEAVE' | 'EXPIRE' };

export type ServerMessage =
  | { readonly type: 'OPEN' | 'HEARTBEAT' }
  | { readonly type: 'CALL'; readonly payload: IncomingCall }
  | (Signal & { readonly src: string });

/** Parses a message of the signaling server's websocket; null for anything else. */
export function parseServerMessage(data: unknown): ServerMessage | null {
  if (typeof data !== 'string') return null;
  let json: unknown;
  try {
    json = JSON.parse(data);
  } catch {
    return null;
  }
  const result = v.safeParse(messageSchema, json, { abortEarly: true });
  return result.success ? result.output : null;
}
