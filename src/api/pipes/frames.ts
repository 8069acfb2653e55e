import { NO_HANDLER_CODE, OPEN_CODE } from '../../runtime/link/pipe-link.ts';
import type { PipePriority } from './pipe.ts';

export const MESSAGE_BYTES_MAX = 256 * 1024;

/** The credit with which each direction of a pipe begins, and the most that it ever has. */
export const CREDIT_BYTES = 2 ** 20;

/** Each frame of data uses this much credit besides its payload, so that credit also bounds tiny messages. */
export const FRAME_COST_BYTES = 256;

/** The last frame of one side. `close` is answered by `closed`, and each of the others by itself. */
export type EndReason = 'close' | 'closed' | 'aborted' | 'unreachable' | 'malformed';

export type Refusal = 'no-handler' | 'busy';

export type Frame =
  | { readonly type: 'open'; readonly name: string; readonly priority: PipePriority }
  | { readonly type: 'accept' }
  | { readonly type: 'refuse'; readonly reason: Refusal }
  /** A part of a message. */
  | {
      readonly type: 'data';
      readonly payload: Uint8Array;
      readonly isLast: boolean;
      readonly wantsAck: boolean;
    }
  /** Asks for an `ack`. */
  | { readonly type: 'probe' }
  /**
   * Answers the oldest unanswered request. `atMs`: its time of arrival on the receiver's clock. `unreadMs`: how long
   * the receiver's oldest unread message has waited.
   */
  | { readonly type: 'ack'; readonly atMs: number; readonly unreadMs: number }
  | { readonly type: 'credit'; readonly bytes: number }
  | { readonly type: 'end'; readonly reason: EndReason };

/** The channel's number and the frame's code. */
const HEADER_BYTES = 2;

const ACK_CODE = 2;
const CREDIT_CODE = 3;
/** The lowest two bits of a data frame's code are flags. */
const DATA_CODE = 0x10;
const LAST_FLAG = 1;
const ACK_FLAG = 2;

type BareFrame = Extract<Frame, { type: 'accept' | 'refuse' | 'probe' | 'end' }>;

/** Frames that consist of their code. */
const BARE_FRAMES = new Map<number, BareFrame>([
  [NO_HANDLER_CODE, { type: 'refuse', reason: 'no-handler' }],
  [4, { type: 'refuse', reason: 'busy' }],
  [5, { type: 'accept' }],
  [6, { type: 'probe' }],
  [7, { type: 'end', reason: 'close' }],
  [8, { type: 'end', reason: 'closed' }],
  [9, { type: 'end', reason: 'aborted' }],
  [10, { type: 'end', reason: 'unreachable' }],
  [11, { type: 'end', reason: 'malformed' }],
]);

const nameOf = (frame: BareFrame): string => ('reason' in frame ? frame.reason : frame.type);
const BARE_CODES = new Map([...BARE_FRAMES].map(([code, frame]) => [nameOf(frame), code]));

/** The priority and 64 characters. */
const OPEN_BYTES_MAX = 1 + 64 * 3;

export function encodeFrame(channel: number, frame: Frame): Uint8Array<ArrayBuffer> {
  const [code, body] = partsOf(frame);
  const bytes = new Uint8Array(HEADER_BYTES + body.length);
  bytes[0] = channel;
  bytes[1] = code;
  bytes.set(body, HEADER_BYTES);
  return bytes;
}

function partsOf(frame: Frame): [code: number, body: ArrayLike<number>] {
  switch (frame.type) {
    case 'open':
      return [
        OPEN_CODE,
        [Number(frame.priority === 'live'), ...new TextEncoder().encode(frame.name)],
      ];
    case 'data': {
      const flags = (frame.isLast ? LAST_FLAG : 0) | (frame.wantsAck ? ACK_FLAG : 0);
      return [DATA_CODE | flags, frame.payload];
    }
    case 'ack':
      return [ACK_CODE, encodeNumbers(frame.atMs, frame.unreadMs)];
    case 'credit':
      return [CREDIT_CODE, encodeNumbers(frame.bytes)];
    default:
      return [BARE_CODES.get(nameOf(frame)) ?? 0, []];
  }
}

/** Returns `unknown` for a code of a later release, and null for a malformed frame. A payload shares `bytes`. */
export function decodeFrame(bytes: Uint8Array): Frame | 'unknown' | null {
  const code = bytes[1];
  if (code === undefined) return null;
  const body = bytes.subarray(HEADER_BYTES);
  if ((code & ~(LAST_FLAG | ACK_FLAG)) === DATA_CODE) {
    const isLast = (code & LAST_FLAG) !== 0;
    const wantsAck = (code & ACK_FLAG) !== 0;
    return { type: 'data', payload: body, isLast, wantsAck };
  }
  if (code === OPEN_CODE) {
    if (body.length < 2 || body.length > OPEN_BYTES_MAX) return null;
    const name = new TextDecoder('utf-8', { ignoreBOM: true }).decode(body.subarray(1));
    return { type: 'open', name, priority: body[0] === 1 ? 'live' : 'bulk' };
  }
  if (code !== ACK_CODE && code !== CREDIT_CODE) return BARE_FRAMES.get(code) ?? 'unknown';
  const first = decodeNumber(body, 0);
  const second = decodeNumber(body, 1);
  if (first === null) return null;
  if (code === CREDIT_CODE) return { type: 'credit', bytes: first };
  return second === null ? null : { type: 'ack', atMs: first, unreadMs: second };
}

function encodeNumbers(...values: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(8 * values.length));
  values.forEach((value, i) => view.setFloat64(8 * i, value));
  return new Uint8Array(view.buffer);
}

/** Null if the number is missing, negative or not finite. */
function decodeNumber(body: Uint8Array, index: number): number | null {
  if (body.length < 8 * (index + 1)) return null;
  const value = new DataView(body.buffer, body.byteOffset).getFloat64(8 * index);
  return value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : null;
}
