import { aborted, FilesError } from './errors.ts';
import { ID_PATTERN } from './manifest.ts';
import type { FetchOptions, FileId } from './types.ts';

const COPIES_MAX = 8;
const HOLDER_COUNT_MAX = 64;

/** The error for a wrong argument, such as `invalid('from', 'a number', null)`. */
export function invalid(name: string, expected: string, given: unknown): FilesError {
  return new FilesError('invalid-argument', `${name} must be ${expected}, got ${shown(given)}`);
}

function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 80));
  if (typeof value === 'number' || value === null) return String(value);
  return Array.isArray(value) ? 'array' : typeof value;
}

export function checkId(id: unknown): FileId {
  if (typeof id === 'string' && ID_PATTERN.test(id)) return id;
  throw invalid('id', '64 lower-case hexadecimal digits', id);
}

export function checkBytes(name: string, value: unknown): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw invalid(name, 'a whole number of bytes, at least 0', value);
}

export function checkCopies(copies: unknown): number {
  const isValid = Number.isInteger(copies) && Number(copies) >= 1 && Number(copies) <= COPIES_MAX;
  if (isValid) return Number(copies);
  throw invalid('copies', `a whole number from 1 to ${COPIES_MAX}`, copies);
}

/** Checks that each of the options is undefined or has the type. */
export function checkTypes(
  type: 'function' | 'boolean' | 'string',
  options: Readonly<Record<string, unknown>>,
): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && typeof value !== type) throw invalid(name, `a ${type}`, value);
  }
}

/** Throws `aborted` if the signal has fired. */
export function checkSignal(signal: unknown): void {
  if (signal === undefined) return;
  if (!(signal instanceof AbortSignal)) throw invalid('signal', 'an AbortSignal', signal);
  if (signal.aborted) throw aborted(signal);
}

export function checkFetchOptions({ holders, wait }: FetchOptions): void {
  checkTypes('boolean', { wait });
  const isValid =
    holders === undefined ||
    (Array.isArray(holders) &&
      holders.length <= HOLDER_COUNT_MAX &&
      holders.every(peer => typeof peer === 'string'));
  if (!isValid) throw invalid('holders', `at most ${HOLDER_COUNT_MAX} peer ids`, holders);
}
