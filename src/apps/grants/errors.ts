import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `GrantError`. Calls that use the ring's store can also reject with a `TabringError`.
 * - `invalid-argument`: a key, a resource, an action or a time is not valid.
 * - `not-found`: no valid grant has this id.
 * - `not-allowed`: this key may not issue or revoke the grant.
 * - `unsupported`: the browser has no Ed25519, or the page is not a secure context.
 * - `aborted`, `timeout`: the caller of `openGrants` has given up.
 */
export type GrantErrorCode =
  | 'invalid-argument'
  | 'not-found'
  | 'not-allowed'
  | 'unsupported'
  | 'aborted'
  | 'timeout';

/** The error class of grants. Branch on `code`; `message` is for people and may change. */
export class GrantError extends CodedError<GrantErrorCode> {
  override name = 'GrantError';
}

export const checks: Checks = /* @__PURE__ */ new Checks(GrantError);
