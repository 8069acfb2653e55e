import * as v from 'valibot';
import { utf8Length } from './bytes.ts';
import { isId, type Id } from './identifier.ts';
import type { PeerId, SessionId } from './machine.ts';

/** 128 random bits are 22 characters of base64url; room is left for hashes of public keys. */
const PEER_ID_CHARS_MAX = 64;

/** The longest path that a message may take: the logarithm of any ring's size, branches, and some reserve. */
export const HOPS_MAX = 48;

/** Maximum number of peers in one list of a message. */
export const REFS_MAX = 32;

/** A key has at most this many bytes of UTF-8. */
export const KEY_BYTES_MAX = 1024;

/** A value has at most this many bytes once encoded. */
export const VALUE_BYTES_MAX = 2 ** 20;

export const id = v.custom<Id>(isId);

export const peerId = v.custom<PeerId>(
  value =>
    typeof value === 'string' &&
    value.length > 0 &&
    value.length <= PEER_ID_CHARS_MAX &&
    value.isWellFormed(),
);

export const sessionId = v.custom<SessionId>(
  value => typeof value === 'string' && value.length > 0 && value.length <= 32,
);

/** A count or index: a non-negative integer that a double holds exactly. */
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** Milliseconds or another finite quantity, never negative. */
export const quantity = v.pipe(v.number(), v.finite(), v.minValue(0));

export const peerRef = v.object({
  peer: peerId,
  incarnation: count,
  position: id,
});

export const peerRefs = v.pipe(v.array(peerRef), v.maxLength(REFS_MAX));

/** Peers a message went through, or is to go through. */
export const path = v.pipe(v.array(peerId), v.maxLength(HOPS_MAX));

export const key = v.pipe(
  v.string(),
  v.check(text => text.length > 0 && text.isWellFormed() && utf8Length(text) <= KEY_BYTES_MAX),
);

/** The name of a version of an application or of tabring. */
export const versionName = v.pipe(v.string(), v.minLength(1), v.maxLength(64));

export const valueBytes = v.custom<Uint8Array>(
  bytes => bytes instanceof Uint8Array && bytes.length <= VALUE_BYTES_MAX,
);

/** Makes the parser of a stored record. It returns null for a record that is not valid. */
export function parserOf<T>(schema: v.GenericSchema<unknown, T>): (value: unknown) => T | null {
  return value => {
    const parsed = v.safeParse(schema, value, { abortEarly: true });
    return parsed.success ? parsed.output : null;
  };
}
