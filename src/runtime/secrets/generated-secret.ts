import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { TabringError } from '../../core/kernel/errors.ts';

/*
 * A generated secret is a prefix, 128 random bits and a checksum, in hexadecimal digits. A changed one has another prefix,
 * and the network's derived name after the bits. The checksum only reveals accidents: anybody can compute it.
 */

export const RANDOM_BYTES = 16;

const NEW = 'tbr1n_';
const CHANGED = 'tbr1c_';
const CHECKSUM_DIGITS = 8;
const NEW_DIGITS = /^([\da-f]{32})[\da-f]{8}$/;
const CHANGED_DIGITS = /^([\da-f]{32})([\da-f]{64})[\da-f]{8}$/;

/** `name` has the 64 digits of the derived name; null unless the secret is a changed one. */
export type GeneratedSecret = { readonly bits: Uint8Array; readonly name: string | null };

export function newSecret(bits: Uint8Array): string {
  return withChecksum(NEW + bytesToHex(bits), '');
}

export function changedSecret(network: string, bits: Uint8Array, name: string): string {
  return withChecksum(CHANGED + bytesToHex(bits) + name, network);
}

/** Null for a secret without one of the prefixes. Throws `secret-damaged` if anything else is wrong. */
export function parseSecret(network: string, secret: string | Uint8Array): GeneratedSecret | null {
  if (typeof secret !== 'string') return null;
  const isChanged = secret.startsWith(CHANGED);
  if (!isChanged && !secret.startsWith(NEW)) return null;
  const [, bits, name = null] =
    (isChanged ? CHANGED_DIGITS : NEW_DIGITS).exec(secret.slice(NEW.length)) ?? [];
  const expected = withChecksum(secret.slice(0, -CHECKSUM_DIGITS), isChanged ? network : '');
  if (bits && secret === expected) return { bits: hexToBytes(bits), name };
  const other = isChanged ? ', or belongs to a network of another name' : '';
  // The elements show this message below their own advice, so it gives only the cause.
  throw new TabringError('secret-damaged', `the secret is cut short or altered${other}`);
}

function withChecksum(text: string, network: string): string {
  return text + bytesToHex(sha256(utf8ToBytes(`${text} ${network}`))).slice(0, CHECKSUM_DIGITS);
}
