import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Value } from '../index.ts';

/** A 48-bit hash that ignores the order of fields. It is stored, so it must not change. */
export function hashOf(value: Value): number {
  const text = JSON.stringify(value, (_name, part: unknown) => {
    if (part instanceof Uint8Array) return [bytesToHex(sha256(part))];
    if (typeof part !== 'object' || part === null || Array.isArray(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
  return Number.parseInt(bytesToHex(sha256(utf8ToBytes(text))).slice(0, 12), 16);
}
