import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `LinksError`. Calls that join a network or erase its data can also reject with a `TabringError`.
 * - `invalid-argument`: an argument is not valid, or the ring of `change` was not given to `add`.
 * - `aborted`: the passkey's dialog was cancelled, or the list was closed or forgotten during the call.
 * - `busy`: a group has unsent or rejected edits on this device.
 * - `only-copy`: no other device and no passkey has this list.
 * - `secret-damaged`: the pairing code is cut short or altered.
 * - `not-found`: the pairing code or the passkey leads to no list, or `unpair` has ended it.
 * - `unsupported`: the browser or the authenticator has no passkeys that can keep a secret.
 * - `store-failed`: the browser's local storage is blocked or full.
 */
export type LinksErrorCode =
  | 'invalid-argument'
  | 'aborted'
  | 'busy'
  | 'only-copy'
  | 'secret-damaged'
  | 'not-found'
  | 'unsupported'
  | 'store-failed';

/** The error class of `tabring/links`. Branch on `code`; `message` is for people and may change. */
export class LinksError extends CodedError<LinksErrorCode> {
  override readonly name = 'LinksError';
}

export const checks: Checks = /* @__PURE__ */ new Checks(LinksError);
