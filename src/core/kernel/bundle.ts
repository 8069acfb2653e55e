import { CODEC_VERSION } from './codec.ts';

/** The first byte of a bundle; a single encoded message begins with the codec's version instead. */
const BUNDLE = 0;

/** The size of the length before each part. */
const LENGTH_BYTES = 4;

/** The shortest encoded message: a version and a value. */
const PART_BYTES_MIN = 2;

/** Maximum number of parts; no peer sends as many. */
const PARTS_MAX = 4_096;

/** The number of bytes that the part adds to a bundle. */
export function sizeInBundle(part: Uint8Array): number {
  return LENGTH_BYTES + part.length;
}

/** Joins several encoded messages into one; a single one stays as it is. */
export function bundle(parts: readonly Uint8Array[]): Uint8Array {
  const [only] = parts;
  if (only && parts.length === 1) return only;
  const bytes = new Uint8Array(parts.reduce((size, part) => size + sizeInBundle(part), 1));
  const view = new DataView(bytes.buffer);
  bytes[0] = BUNDLE;
  let at = 1;
  for (const part of parts) {
    view.setUint32(at, part.length);
    bytes.set(part, at + LENGTH_BYTES);
    at += sizeInBundle(part);
  }
  return bytes;
}

/**
 * The messages that `bundle` was given, without copying; null for anything that it cannot have made. Never
 * throws.
 */
export function unbundle(bytes: Uint8Array): readonly Uint8Array[] | null {
  if (bytes[0] === CODEC_VERSION) return [bytes];
  if (bytes[0] !== BUNDLE) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const parts: Uint8Array[] = [];
  let at = 1;
  while (at < bytes.length) {
    if (parts.length === PARTS_MAX || bytes.length - at < LENGTH_BYTES) return null;
    const length = view.getUint32(at);
    at += LENGTH_BYTES;
    if (length < PART_BYTES_MIN || length > bytes.length - at) return null;
    parts.push(bytes.subarray(at, at + length));
    at += length;
  }
  return parts.length < 2 ? null : parts;
}
