import type { Value } from '../../../../../index.ts';
import { invalid } from '../../../model/errors.ts';

/* An action's argument or result, or a condition, may contain what a value cannot: `undefined`, dates and infinite numbers. Arrays carry a tag. */

const LIST = 0;
const UNDEFINED = 1;
const DATE = 2;
const NUMBER = 3;

export function pack(given: unknown): Value {
  if (given === undefined) return [UNDEFINED];
  if (given instanceof Date) return [DATE, String(given.getTime())];
  if (typeof given === 'number' && !Number.isFinite(given)) return [NUMBER, String(given)];
  if (Array.isArray(given)) return [LIST, ...Array.from(given, pack)];
  return mapMembers(given, pack) as Value;
}

/** Throws `invalid-argument` for what `pack` cannot have made. */
export function unpack(packed: unknown): unknown {
  if (!Array.isArray(packed)) return mapMembers(packed, unpack);
  const [tag, first] = packed as unknown[];
  if (tag === LIST) return packed.slice(1).map(unpack);
  if (tag === UNDEFINED) return undefined;
  if (tag === DATE && typeof first === 'string') return new Date(Number(first));
  if (tag === NUMBER && typeof first === 'string') return Number(first);
  throw invalid('an argument or a condition is malformed');
}

function mapMembers(given: unknown, convert: (member: unknown) => unknown): unknown {
  if (typeof given !== 'object' || given === null || given instanceof Uint8Array) return given;
  return Object.fromEntries(Object.entries(given).map(([name, member]) => [name, convert(member)]));
}
