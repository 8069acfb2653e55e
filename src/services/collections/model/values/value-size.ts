import type { Value } from '../../../../index.ts';
import { utf8Length } from '../../../../kit/bytes.ts';

/** Of a number, and of what says the type and length of anything else, at most. */
const HEAD_BYTES = 9;

/** At least the bytes that a value takes when it is stored; mostly little more. */
export function sizeOf(value: Value): number {
  if (typeof value === 'string') return HEAD_BYTES + utf8Length(value);
  if (value === null || typeof value !== 'object') return HEAD_BYTES;
  if (value instanceof Uint8Array) return HEAD_BYTES + value.length;
  let bytes = HEAD_BYTES;
  if (Array.isArray(value)) {
    for (const element of value as readonly Value[]) bytes += sizeOf(element);
    return bytes;
  }
  for (const [name, element] of Object.entries(value)) bytes += sizeOf(name) + sizeOf(element);
  return bytes;
}
