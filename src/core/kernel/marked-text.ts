import { Decoder, type DecoderOptions } from '@msgpack/msgpack';

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * Decodes MessagePack in which a string begins with U+FEFF. The library takes that character for a byte order mark in
 * long strings, drops it, and has no option to keep it. Its raw strings keep it, but cannot be told from byte arrays.
 * So the input is decoded both ways: one result says which parts are strings, and the other has their bytes.
 */
export function decodeWithMarks(body: Uint8Array, limits: DecoderOptions): unknown {
  const options = { ...limits, keyDecoder: { canBeCached: () => true, decode: decodeKey } };
  const plain = new Decoder(options).decode(body);
  return withMarks(plain, new Decoder({ ...options, rawStrings: true }).decode(body));
}

function decodeKey(bytes: Uint8Array, from: number, count: number): string {
  return utf8.decode(bytes.subarray(from, from + count));
}

/** Replaces the strings in `plain` by the text of their bytes in `raw`, which has the same shape. */
function withMarks(plain: unknown, raw: unknown): unknown {
  if (typeof plain === 'string') return utf8.decode(raw as Uint8Array);
  if (typeof plain !== 'object' || plain === null || plain instanceof Uint8Array) return plain;
  const members = plain as Record<string, unknown>;
  const rawMembers = raw as Record<string, unknown>;
  for (const name of Object.keys(members)) {
    members[name] = withMarks(members[name], rawMembers[name]);
  }
  return members;
}
