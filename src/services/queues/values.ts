import type { Value } from '../../index.ts';
import { invalid } from './errors.ts';
import { BODY_BYTES_MAX, BODY_DEPTH_MAX } from './limits.ts';

/**
 * A copy of a message's body. Throws `invalid-argument` for anything that the ring would refuse:
 * messages share commits, so a bad one must be refused before it joins others.
 */
export function copyBody(body: unknown): Value {
  let partCount = 0;
  const copy = (part: unknown, depth: number): Value => {
    // Each part takes a byte at least. This bounds the time for structures that share parts.
    if (++partCount > BODY_BYTES_MAX) throw invalid('a message must be at most 32 KiB');
    if (part === null || typeof part !== 'object') return checkScalar(part);
    if (ArrayBuffer.isView(part) && classOf(part) === 'Uint8Array') {
      return new Uint8Array(part as Uint8Array);
    }
    if (depth >= BODY_DEPTH_MAX) throw refusal(`more than ${BODY_DEPTH_MAX} levels of nesting`);
    if (Array.isArray(part)) return Array.from(part, item => copy(item, depth + 1));
    const fields: Record<string, Value> = {};
    for (const [name, field] of plainEntries(part)) {
      if (name === '__proto__' || !name.isWellFormed()) throw refusal('an invalid property name');
      fields[name] = copy(field, depth + 1);
    }
    return fields;
  };
  return copy(body, 0);
}

function checkScalar(part: unknown): Value {
  if (part === null || typeof part === 'boolean') return part;
  if (typeof part === 'string') {
    if (part.isWellFormed()) return part;
    throw refusal('a string with a lone surrogate');
  }
  if (typeof part !== 'number') throw refusal(`a value of type ${typeof part}`);
  if (Number.isFinite(part)) return part;
  throw refusal(String(part));
}

function plainEntries(object: object): [string, unknown][] {
  // Objects of another frame have another `Object.prototype`.
  const prototype = Object.getPrototypeOf(object) as object | null;
  if (prototype && Object.getPrototypeOf(prototype) !== null) {
    throw refusal(`an instance of ${object.constructor.name}`);
  }
  if (Object.getOwnPropertySymbols(object).length > 0) throw refusal('a symbol key');
  return Object.entries(object);
}

function classOf(object: object): string {
  return Object.prototype.toString.call(object).slice('[object '.length, -1);
}

function refusal(what: string): Error {
  return invalid(`a message must consist of JSON-like values and bytes, but it has ${what}`);
}

/** The size of a value in the ring's encoding, MessagePack. */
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
  let bytes = parts.length < 16 ? 1 : parts.length < 2 ** 16 ? 3 : 5;
  for (const part of parts) bytes += sizeOf(part);
  if (!isList) for (const name of Object.keys(value)) bytes += sizeOf(name);
  return bytes;
}

function headerBytes(count: number, inlineBelow: number): number {
  if (count < inlineBelow) return 1;
  return count < 2 ** 8 ? 2 : count < 2 ** 16 ? 3 : 5;
}

/** The length of a well-formed string in UTF-8. */
export function utf8Length(text: string): number {
  let bytes = text.length;
  if (!/[\u0080-\uffff]/.test(text)) return bytes;
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    if (code >= 0x80) bytes += code < 0x800 ? 1 : 2;
  }
  return bytes;
}
