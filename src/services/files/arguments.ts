import { checks } from './errors.ts';
import { ID_PATTERN } from './manifest.ts';
import type { FetchOptions, FileId } from './types.ts';

const COPIES_MAX = 8;
const HOLDER_COUNT_MAX = 64;

export function checkId(id: unknown): FileId {
  if (typeof id === 'string' && ID_PATTERN.test(id)) return id;
  throw checks.refusal('id', '64 lower-case hexadecimal digits', id);
}

export function checkBytes(name: string, value: unknown): number {
  return checks.integer(name, value, [0, Number.MAX_SAFE_INTEGER]);
}

export function checkCopies(copies: unknown): number {
  return checks.integer('copies', copies, [1, COPIES_MAX]);
}

export function checkFetchOptions({ holders = [], wait }: FetchOptions): void {
  checks.optional('boolean', { wait });
  const isValid =
    Array.isArray(holders) &&
    holders.length <= HOLDER_COUNT_MAX &&
    holders.every(peer => typeof peer === 'string');
  if (!isValid) throw checks.refusal('holders', `at most ${HOLDER_COUNT_MAX} peer ids`, holders);
}
