import { utf8Length } from '../../../kit/bytes.ts';
import { FileError } from './file-error.ts';
import type { Fields } from './row-reader.ts';

/** The limits of a value in a ring. An index entry wraps its row in one more level. */
const ROW_BYTES_MAX = 2 ** 20;
const DEPTH_MAX = 62;

/** Room for the version byte of the encoding and for the schema version and the creation id of the row. */
const OVERHEAD_BYTES = 64;

/** Refuses a row that the ring would refuse, and returns its encoded size. */
export function checkStorable(row: Fields, line: number): number {
  let bytes = OVERHEAD_BYTES;
  for (const [field, value] of Object.entries(row)) {
    const refuse = (what: string): never => {
      throw new FileError(line, `${field} cannot be stored: it has ${what}`);
    };
    bytes += sizeOf(field, 0, refuse) + sizeOf(value, 1, refuse);
  }
  if (bytes <= ROW_BYTES_MAX) return bytes;
  throw new FileError(line, `the row is too large: ${bytes} bytes, and the limit is 1 MiB`);
}

/** The size in MessagePack. A coarser estimate would refuse large rows that fit. */
function sizeOf(value: unknown, depth: number, refuse: (what: string) => never): number {
  if (value === null || typeof value === 'boolean') return 1;
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) refuse(`the value ${value}`);
    if (!Number.isInteger(value) || Math.abs(value) >= 2 ** 31) return 9;
    return value < 0 ? headOf(-2 * value, 65) : headOf(value, 128);
  }
  if (typeof value === 'string') {
    if (!value.isWellFormed()) refuse('a lone surrogate');
    const length = utf8Length(value);
    return headOf(length, 32) + length;
  }
  if (value instanceof Uint8Array) return headOf(value.length, 0) + value.length;
  if (typeof value !== 'object') return refuse(`a value of type ${typeof value}`);
  if (depth > DEPTH_MAX) refuse(`more than ${DEPTH_MAX} levels of nesting`);
  const isArray = Array.isArray(value);
  if (!isArray && ![null, Object.prototype].includes(Object.getPrototypeOf(value) as object)) {
    refuse(`an instance of ${value.constructor.name}`);
  }
  if (Object.hasOwn(value, '__proto__')) refuse('a property called __proto__');
  const parts: readonly unknown[] = isArray ? value : Object.entries(value).flat();
  const head = parts.length < 16 ? 1 : 5;
  return parts.reduce<number>((sum, part) => sum + sizeOf(part, depth + 1, refuse), head);
}

function headOf(count: number, inlineBelow: number): number {
  return count < inlineBelow ? 1 : count < 2 ** 8 ? 2 : count < 2 ** 16 ? 3 : 5;
}
