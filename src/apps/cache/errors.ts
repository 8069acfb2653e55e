import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `CacheError`. A request fails only as `fetch` does.
 * - `invalid-argument`: an option is not valid.
 */
export type CacheErrorCode = 'invalid-argument';

/** The error class of the web cache. Branch on `code`; `message` is for people and may change. */
export class CacheError extends CodedError<CacheErrorCode> {
  override name = 'CacheError';
}

export const checks = new Checks(CacheError);
