import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `SitesError`. Calls can also reject with a `FilesError` or a `TabringError`.
 * - `invalid-argument`: a name, a path, a folder or a host is not valid.
 * - `too-large`: the folder has more than 10,000 files.
 * - `not-found`: the site is not published, or does not have this version.
 * - `damaged`: the site's record or index is not valid.
 * - `expired`: the site was removed during `publish`, or `publish` took more than a day.
 * - `aborted`: the signal of `Visit.fetch` fired.
 * - `timeout`: the caller's `timeoutMs` passed.
 */
export type SitesErrorCode =
  | 'invalid-argument'
  | 'too-large'
  | 'not-found'
  | 'damaged'
  | 'expired'
  | 'aborted'
  | 'timeout';

/** The error class of sites. Branch on `code`; `message` is for people and may change. */
export class SitesError extends CodedError<SitesErrorCode> {
  override name = 'SitesError';
}

export const checks = new Checks(SitesError);

/** Shorthand for the most frequent error. */
export function invalid(message: string): SitesError {
  return new SitesError('invalid-argument', message);
}
