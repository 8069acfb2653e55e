/**
 * The code of a `CacheError`. A request fails only as `fetch` does.
 * - `invalid-argument`: an option is not valid.
 */
export type CacheErrorCode = 'invalid-argument';

/** The error class of the web cache. Branch on `code`; `message` is for people and may change. */
export class CacheError extends Error {
  /** The kind of error. */
  readonly code: CacheErrorCode;

  constructor(code: CacheErrorCode, message: string) {
    super(message);
    this.name = 'CacheError';
    this.code = code;
  }
}
