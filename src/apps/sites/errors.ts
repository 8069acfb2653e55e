/**
 * The code of a `SitesError`. Calls can also reject with a `FilesError` or a `TabringError`.
 * - `invalid-argument`: a name, a path, a folder or a host is not valid.
 * - `too-large`: the folder has more than 10,000 files.
 * - `not-found`: the site is not published, or does not have this version.
 * - `damaged`: the site's record or index is not valid.
 * - `expired`: the site was removed during `publish`, or `publish` took more than a day.
 */
export type SitesErrorCode = 'invalid-argument' | 'too-large' | 'not-found' | 'damaged' | 'expired';

/** The error class of sites. Branch on `code`; `message` is for people and may change. */
export class SitesError extends Error {
  /** The kind of error. */
  readonly code: SitesErrorCode;

  constructor(code: SitesErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'SitesError';
    this.code = code;
  }
}

/** Shorthand for the most frequent error. */
export function invalid(message: string): SitesError {
  return new SitesError('invalid-argument', message);
}
