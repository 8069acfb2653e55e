/**
 * The code of a `GrantError`. Calls that use the ring's store can also reject with a `TabringError`.
 * - `invalid-argument`: a key, a resource, an action or a time is not valid.
 * - `not-found`: no valid grant has this id.
 * - `not-allowed`: this key may not issue or revoke the grant.
 * - `unsupported`: the browser has no Ed25519, or the page is not a secure context.
 */
export type GrantErrorCode = 'invalid-argument' | 'not-found' | 'not-allowed' | 'unsupported';

/** The error class of grants. Branch on `code`; `message` is for people and may change. */
export class GrantError extends Error {
  /** The kind of error. */
  readonly code: GrantErrorCode;

  constructor(code: GrantErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'GrantError';
    this.code = code;
  }
}
