import { checks, ObjectsError } from './errors.ts';
import { LIMITS } from './limits.ts';
import type { Slot } from './rows.ts';
import type { ListOptions, WaitOptions } from './space-types.ts';
import type { Attributes, Where } from './types.ts';
import { pack } from './values.ts';

const PAGE_SIZE = 1_000;
const ATTRIBUTE_BYTES_MAX = 1_024;
const ARGUMENT_COUNT_MAX = 256;

/** Validates the options of an operation, and fills in the default deadline. */
export function checkWait(options: WaitOptions): WaitOptions & { readonly timeoutMs: number } {
  const { signal, timeoutMs = LIMITS.timeoutMs } = checks.wait(options);
  return { timeoutMs, ...(signal && { signal }) };
}

/** Validates the options of a list. */
export function checkPage(options: ListOptions): WaitOptions & { limit: number; after?: string } {
  const wait = checkWait(options);
  const { after, limit = PAGE_SIZE } = options;
  checks.optional('string', { after });
  checks.integer('limit', limit, [1, PAGE_SIZE]);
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
  const copy = pack(checks.object(what, record), what, ATTRIBUTE_BYTES_MAX).value as Where;
  for (const [name, value] of Object.entries(copy)) {
    if (itemsOf(value).every(item => typeof item !== 'object')) continue;
    throw checks.refusal(`${what}.${name}`, 'a string, a number or a boolean', value);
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
  checks.integer('the number of arguments', args.length, [0, ARGUMENT_COUNT_MAX]);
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
