import { describe, invalid, ObjectsError } from './errors.ts';
import { LIMITS } from './limits.ts';
import type { Slot } from './rows.ts';
import type { ListOptions, WaitOptions } from './space-types.ts';
import type { Attributes, Where } from './types.ts';
import { pack } from './values.ts';

const TIMEOUT_MS_MAX = 2 ** 31 - 1;
const PAGE_SIZE = 1_000;
const ATTRIBUTE_BYTES_MAX = 1_024;
const ARGUMENT_COUNT_MAX = 256;

/** Throws `invalid-argument` unless it is an object. */
export function checkObject<T>(value: T, what: string): T {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value;
  throw invalid(`${what} must be an object, got ${describe(value)}`);
}

/** Throws `invalid-argument` unless it is an integer in this range. */
export function checkInteger(value: unknown, what: string, [min, max]: [number, number]): number {
  if (Number.isInteger(value) && Number(value) >= min && Number(value) <= max) return Number(value);
  throw invalid(`${what} must be an integer from ${min} to ${max}, got ${describe(value)}`);
}

/** Validates the options of an operation, and fills in the default deadline. */
export function checkWait(options: WaitOptions): WaitOptions & { readonly timeoutMs: number } {
  const { signal, timeoutMs = LIMITS.timeoutMs } = checkObject(options, 'options');
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX)) {
    throw invalid(`timeoutMs must be above 0 and below 2 ** 31, got ${describe(timeoutMs)}`);
  }
  if (signal !== undefined && typeof signal?.addEventListener !== 'function') {
    throw invalid(`signal must be an AbortSignal, got ${describe(signal)}`);
  }
  return { timeoutMs, ...(signal && { signal }) };
}

/** Validates the options of a list. */
export function checkPage(options: ListOptions): WaitOptions & { limit: number; after?: string } {
  const wait = checkWait(options);
  const { after, limit = PAGE_SIZE } = options;
  if (after !== undefined && typeof after !== 'string') {
    throw invalid(`after must be a string, got ${describe(after)}`);
  }
  checkInteger(limit, 'limit', [1, PAGE_SIZE]);
  return { ...wait, limit, ...(after !== undefined && { after }) };
}

/** A validated copy of an offer's attributes. */
export function checkAttributes(attributes: Attributes): Attributes {
  return checkFlat(attributes, 'offer', value => [value]) as Attributes;
}

/** A validated copy of conditions on attributes. */
export function checkWhere(where: Where, what: string): Where {
  return checkFlat(where, what, value => [value].flat());
}

function checkFlat(record: Where, what: string, itemsOf: (value: unknown) => unknown[]): Where {
  const copy = pack(checkObject(record, what), what, ATTRIBUTE_BYTES_MAX).value as Where;
  for (const [name, value] of Object.entries(copy)) {
    if (itemsOf(value).every(item => typeof item !== 'object')) continue;
    throw invalid(
      `${what}.${name} must be a string, a number or a boolean, got ${describe(value)}`,
    );
  }
  return copy;
}

/** Whether the attributes meet all conditions. */
export function matches(attributes: Attributes, where: Where): boolean {
  return Object.entries(where).every(([name, wanted]) =>
    [wanted].flat().some(value => value === attributes[name]),
  );
}

/** Copies the arguments of a call. Throws `invalid-argument` or `too-large`. */
export function packArguments(
  method: string,
  args: readonly unknown[],
): { readonly slots: Slot[]; readonly bytes: number } {
  checkInteger(args.length, 'the number of arguments', [0, ARGUMENT_COUNT_MAX]);
  const filled = args.map(value => value ?? null);
  const { value, bytes } = pack(filled, `the arguments of ${method}`, LIMITS.valueBytes);
  const slots = (value as NonNullable<Slot['value']>[]).map((one, i) =>
    args[i] === undefined ? {} : { value: one },
  );
  return { slots, bytes: bytes + 8 * args.length + method.length };
}

/** The error for a signal that has fired. */
export function aborted(signal: AbortSignal | undefined): ObjectsError {
  return new ObjectsError('aborted', 'the call was aborted', { cause: signal?.reason });
}
