import { Decoder, Encoder } from '@msgpack/msgpack';
import { DEPTH_MAX, findFlaw } from './flaw.ts';
import { decodeWithMarks } from './marked-text.ts';
import { prescan } from './prescan.ts';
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

export { DEPTH_MAX };

// The library counts the numbers and strings in the innermost array or object as one more level.
const encoder = new Encoder({ maxDepth: DEPTH_MAX + 1, ignoreUndefined: false });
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
  const body = encoder.encodeSharedRef(value);
  const bytes = new Uint8Array(roomBytes + 1 + body.length);
  bytes[roomBytes] = CODEC_VERSION;
  bytes.set(body, roomBytes + 1);
  return bytes;
}

/** The value that `encode` was given, or null for anything that it cannot have made. Never throws. */
export function decode(
  bytes: Uint8Array,
  bytesMax: number = ENCODED_BYTES_MAX,
): { readonly value: Value } | null {
  if (bytes.length < 2 || bytes.length > bytesMax || bytes[0] !== CODEC_VERSION) {
    return null;
  }
  const body = bytes.subarray(1);
  const verdict = prescan(body, DEPTH_MAX);
  if (verdict === 'malformed') return null;
  try {
    const value = verdict === 'marked' ? decodeWithMarks(body, LIMITS) : decoder.decode(body);
    return verdict === 'value' || isValue(value) ? { value: value as Value } : null;
  } catch {
    return null; // Malformed by the sender: the caller counts it.
  }
}

/** Whether `value` consists only of what a `Value` may hold, to at most this depth. */
export function isValue(value: unknown, depth: number = DEPTH_MAX): value is Value {
  return findFlaw(value, depth) === null;
}
