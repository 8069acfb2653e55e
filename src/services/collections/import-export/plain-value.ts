import { fromBase64, toBase64 } from '../../../kit/bytes.ts';
import type { Value } from '../../../index.ts';
import { isExact } from './numbers.ts';

/** The only field of an object that stands for a value that JSON lacks, here or in a dump. An application's own gets one more `$`. */
const TAG = /^\$+(bytes|number)$/;

/** A stored value as JSON has it. Bytes become `{ $bytes: ⟨base64⟩ }`. */
export function toPlain(value: Value): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return { $bytes: toBase64(value) };
  if (Array.isArray(value)) return (value as readonly Value[]).map(toPlain);
  const fields = Object.entries(value as Readonly<Record<string, Value>>);
  const nameOf = (name: string): string =>
    fields.length === 1 && TAG.test(name) ? `$${name}` : name;
  return Object.fromEntries(fields.map(([name, field]) => [nameOf(name), toPlain(field)]));
}

/** Parses JSON and reverses `toPlain`. Throws where `JSON.parse` would silently round an integer. */
export function parseJson(text: string): Value {
  const value = revive(JSON.parse(text));
  if (!/\d{16}/.test(text)) return value;
  const withoutStrings = text.replaceAll(/\\./g, '').replaceAll(/"[^"]*"/g, '');
  for (const [number] of withoutStrings.matchAll(/\d[\d.e+-]*/gi)) {
    if (!isExact(number)) throw new RangeError(`${number} has more digits than a number can hold`);
  }
  return value;
}

function revive(plain: unknown): Value {
  if (typeof plain !== 'object' || plain === null) return plain as Value;
  if (Array.isArray(plain)) return plain.map(revive);
  const fields = Object.entries(plain);
  const [tag = '', inner] = (fields.length === 1 && fields[0]) || [];
  if (tag === '$bytes' && typeof inner === 'string') return fromBase64(inner);
  if (TAG.test(tag.slice(1))) return { [tag.slice(1)]: revive(inner) };
  return Object.fromEntries(fields.map(([name, field]) => [name, revive(field)]));
}
