import type { Value } from '../index.ts';
import { utf8Length } from './bytes.ts';

/** The size of a valid value in the ring's encoding, MessagePack. Limits depend on it. */
export function sizeOf(value: Value): number {
  if (value === null || typeof value === 'boolean') return 1;
  if (typeof value === 'number') {
    if (!Number.isInteger(value) || value < -(2 ** 31) || value >= 2 ** 32) return 9;
    return value >= -32 && value < 128 ? 1 : headerBytes(value < 0 ? -2 * value - 1 : value, 0);
  }
  if (typeof value === 'string') {
    const length = utf8Length(value);
    return headerBytes(length, 32) + length;
  }
  if (value instanceof Uint8Array) return headerBytes(value.length, 0) + value.length;
  const isList = Array.isArray(value);
  const parts: readonly Value[] = isList ? value : Object.values(value);
  let bytes = containerBytes(parts.length);
  for (const part of parts) bytes += sizeOf(part);
  if (!isList) for (const name of Object.keys(value)) bytes += sizeOf(name);
  return bytes;
}

/** The size of an array or an object with so many members, without the members. */
export function containerBytes(count: number): number {
  return count < 16 ? 1 : count < 2 ** 16 ? 3 : 5;
}

function headerBytes(count: number, inlineBelow: number): number {
  if (count < inlineBelow) return 1;
  return count < 2 ** 8 ? 2 : count < 2 ** 16 ? 3 : 5;
}
