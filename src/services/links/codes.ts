import { sha256 } from '@noble/hashes/sha2.js';
import { toHex } from '../../kit/bytes.ts';
import { LinksError } from './errors.ts';

/* A pairing code is a prefix, 128 bits and a checksum, in hexadecimal digits. The checksum only reveals accidents. */

export const CODE_BYTES = 16;

const PREFIX = 'tbr1p_';
const CHECKSUM_DIGITS = 8;

export function hashOf(text: string, digitCount: number): string {
  return toHex(sha256(new TextEncoder().encode(text))).slice(0, digitCount);
}

export function codeOfBits(bits: Uint8Array): string {
  const text = PREFIX + toHex(bits.subarray(0, CODE_BYTES));
  return text + hashOf(text, CHECKSUM_DIGITS);
}

/** Throws `secret-damaged`. */
export function bitsOfCode(code: string): Uint8Array {
  const digits = code.slice(PREFIX.length, PREFIX.length + 2 * CODE_BYTES);
  const bits = Uint8Array.from(digits.match(/../g) ?? [], pair => Number.parseInt(pair, 16));
  if (bits.length === CODE_BYTES && codeOfBits(bits) === code) return bits;
  throw new LinksError('secret-damaged', 'the pairing code is cut short or altered');
}

/** Whether this is meant to be a pairing code, and not the secret of a group. It may still be damaged. */
export function isPairingCode(text: unknown): boolean {
  return typeof text === 'string' && text.startsWith(PREFIX);
}

/** Like `isReadSecret`, whose entry a page with only a list must not load. */
export function isOfReadLink(secret: string): boolean {
  return secret.startsWith('tbr1v_');
}

/** A hash, because the id stays in the list after the person has left. */
export function idOfReadLink(secret: string): string {
  return `view-${hashOf(secret, 32)}`;
}

/** The first generated secret, read secret or pairing code in a link or a message; null if there is none. */
export function findSecret(text: string): string | null {
  return /tbr1[ncvp]_[\da-f]*/.exec(text)?.[0] ?? null;
}
