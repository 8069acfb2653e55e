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
