import { Decoder, Encoder } from '@msgpack/msgpack';
import { DEPTH_MAX, findFlaw } from './flaw.ts';
import { decodeWithMarks } from './marked-text.ts';
import { prescan, type ShapeLimits } from './prescan.ts';
import type { Value } from './value.ts';

/** The first byte of everything encoded. A reader of another version rejects the whole message. */
export const CODEC_VERSION = 1;

/**
 * Maximum length of encoded data; longer input is not decoded. A value of 1 MiB, its key and its envelope fit
 * with ease.
 */
export const ENCODED_BYTES_MAX = 2 * 2 ** 20;

/** The same for a message between peers and for a record of a store, which may hold a large plan. */
export const LARGE_BYTES_MAX = 32 * 2 ** 20;

/** The levels of nesting of an envelope: a frame that has values of the full depth among its members. */
export const ENVELOPE_DEPTH_MAX = DEPTH_MAX + 16;

export { DEPTH_MAX, type ShapeLimits };

/** Each part takes a byte, so the limit on the bytes bounds the parts too. */
const VALUE_SHAPE: ShapeLimits = { depthMax: DEPTH_MAX, partCountMax: Infinity };
const ENVELOPE_SHAPE: ShapeLimits = { depthMax: ENVELOPE_DEPTH_MAX, partCountMax: Infinity };

// The library counts the numbers and strings in the innermost array or object as one more level.
const encoder = new Encoder({ maxDepth: DEPTH_MAX + 1, ignoreUndefined: false });
const envelopeEncoder = /* @__PURE__ */ new Encoder({
  maxDepth: ENVELOPE_DEPTH_MAX + 1,
  ignoreUndefined: false,
});
const LIMITS = {
  maxStrLength: ENCODED_BYTES_MAX,
  maxBinLength: ENCODED_BYTES_MAX,
  maxArrayLength: ENCODED_BYTES_MAX,
  maxMapLength: ENCODED_BYTES_MAX,
  maxExtLength: 0,
};
const decoder = new Decoder(LIMITS);

/** The version byte and the value as MessagePack, after `roomBytes` bytes for the caller. The value must be a `Value`. */
export function encode(value: Value, roomBytes = 0): Uint8Array {
  return withVersion(encoder.encodeSharedRef(value), roomBytes);
}

/** Like `encode`, for a frame with up to `ENVELOPE_DEPTH_MAX` levels. */
export function encodeEnvelope(frame: Value): Uint8Array {
  return withVersion(envelopeEncoder.encodeSharedRef(frame), 0);
}

function withVersion(body: Uint8Array, roomBytes: number): Uint8Array {
  const bytes = new Uint8Array(roomBytes + 1 + body.length);
  bytes[roomBytes] = CODEC_VERSION;
  bytes.set(body, roomBytes + 1);
  return bytes;
}

/**
 * The value that `encode` was given, or null for anything that it cannot have made. Never throws. Input beyond
 * the limits is refused before any of it is built.
 */
export function decode(
  bytes: Uint8Array,
  bytesMax: number = ENCODED_BYTES_MAX,
  shape: ShapeLimits = VALUE_SHAPE,
): { readonly value: Value } | null {
  if (bytes.length < 2 || bytes.length > bytesMax || bytes[0] !== CODEC_VERSION) {
    return null;
  }

  const body = bytes.subarray(1);
  const verdict = prescan(body, shape);
  if (verdict === 'malformed') return null;

  try {
    const value = verdict === 'marked' ? decodeWithMarks(body, LIMITS) : decoder.decode(body);
    return verdict === 'value' || isValue(value, shape.depthMax) ? { value: value as Value } : null;
  } catch {
    return null; // Malformed by the sender: the caller counts it.
  }
}

/** The frame that `encodeEnvelope` was given, or null. Never throws. */
export function decodeEnvelope(bytes: Uint8Array): { readonly value: Value } | null {
  return decode(bytes, ENCODED_BYTES_MAX, ENVELOPE_SHAPE);
}

/** Whether `value` consists only of what a `Value` may hold, to at most this depth. */
export function isValue(value: unknown, depth: number = DEPTH_MAX): value is Value {
  return findFlaw(value, depth) === null;
}
