import type { Value } from '../../../index.ts';
import { DEPTH_MAX } from '../../../kit/codec.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { FileError } from './file-error.ts';
import type { Fields } from './row-reader.ts';

/** The limit of a value in a ring. */
const ROW_BYTES_MAX = 2 ** 20;

/** Room for the version byte of the encoding and for the schema version and the creation id of the row. */
const OVERHEAD_BYTES = 64;

/** Refuses a row that the ring would refuse, and returns its encoded size. */
export function checkStorable(row: Fields, line: number): number {
  let bytes = OVERHEAD_BYTES;
  for (const [field, value] of Object.entries(row)) {
    const refuse = (what: string): never => {
      throw new FileError(line, `${field} cannot be stored: it has ${what}`);
    };
    checkValue(field, 0, refuse);
    checkValue(value, 1, refuse);
    bytes += sizeOf(field) + sizeOf(value as Value);
  }
  if (bytes <= ROW_BYTES_MAX) return bytes;
  throw new FileError(line, `the row is too large: ${bytes} bytes, and the limit is 1 MiB`);
}

function checkValue(value: unknown, depth: number, refuse: (what: string) => never): void {
  if (typeof value === 'number' && !Number.isFinite(value)) refuse(`the value ${value}`);
  if (typeof value === 'string' && !value.isWellFormed()) refuse('a lone surrogate');
  if (['boolean', 'number', 'string'].includes(typeof value)) return;
  if (value === null) return;
  if (typeof value !== 'object') return refuse(`a value of type ${typeof value}`);
  if (depth >= DEPTH_MAX) refuse(`more than ${DEPTH_MAX} levels of nesting, counting the row`);
  if (value instanceof Uint8Array) return;
  const isArray = Array.isArray(value);
  if (!isArray && ![null, Object.prototype].includes(Object.getPrototypeOf(value) as object)) {
    refuse(`an instance of ${value.constructor.name}`);
  }
  if (Object.hasOwn(value, '__proto__')) refuse('a property called __proto__');
  const parts: readonly unknown[] = isArray ? value : Object.entries(value).flat();
  for (const part of parts) checkValue(part, depth + 1, refuse);
}
