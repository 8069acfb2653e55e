import { invalid } from '../../../model/errors.ts';
import { isRecord } from '../../../model/schema/update-fields.ts';
import { sizeOf } from '../../../model/values/value-size.ts';

/** The limit of a transaction's writes. */
const BYTES_MAX = 1.5 * 2 ** 20;
const DEPTH_MAX = 64;

/**
 * The bytes of an action's argument. Throws `invalid-argument` unless it is plain data within the limits. The outer
 * `wrapperCount` levels are the outbox's own, and do not count.
 */
export function measure(args: unknown, wrapperCount = 0): number {
  let byteCount = 0;
  const visit = (value: unknown, depth: number): void => {
    if (depth > DEPTH_MAX) throw invalid(`an action's data must have at most ${DEPTH_MAX} levels`);
    const isSized = typeof value === 'string' || value instanceof Uint8Array;
    byteCount += sizeOf(isSized ? value : null);
    if (byteCount > BYTES_MAX) throw invalid("an action's data must be at most 1.5 MiB");
    if (Array.isArray(value)) for (const element of value) visit(element, depth + 1);
    else if (isRecord(value)) {
      for (const part of Object.entries(value).flat(1)) visit(part, depth + 1);
    } else if (!isSized && !isScalar(value)) {
      throw invalid(
        `an action's data must be plain values, got ${Object.prototype.toString.call(value)}`,
      );
    }
  };
  visit(args, -wrapperCount);
  return byteCount;
}

/** A patch has the validator's inputs, which may be dates, and removes a field with `undefined`. */
function isScalar(value: unknown): boolean {
  return (
    value === null ||
    value instanceof Date ||
    ['undefined', 'boolean', 'number'].includes(typeof value)
  );
}
