import { toHex } from '../core/kernel/bytes.ts';
import type { Environment } from '../index.ts';

export { fnv, toHex, utf8Length } from '../core/kernel/bytes.ts';

/** A name that no other tab draws. */
export function randomHex(source: Pick<Environment, 'randomBytes'>, byteCount: number): string {
  return toHex(source.randomBytes(new Uint8Array(byteCount)));
}

export function toBase64(bytes: Uint8Array): string {
  let text = '';
  // A function takes a limited number of arguments.
  for (let at = 0; at < bytes.length; at += 8_192) {
    text += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + 8_192)) as string;
  }
  return btoa(text);
}

export function fromBase64(base64: string): Uint8Array {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
