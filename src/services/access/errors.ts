import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of an `AccessError`. Calls of a client's collections can also reject with a `CollectionError`.
 * - `aborted`: the caller's signal fired, or the client or gateway is closed.
 * - `already-admitted`: this device belongs to a person, or did so until it was removed.
 * - `busy`: a budget of the gateway is used up.
 * - `denied`: no rule allows this for the user.
 * - `failed`: an action or a validator has thrown an error that is no `Refusal`.
 * - `invalid-argument`: an option or an argument is not valid.
 * - `invalid-invitation`: the invitation is unknown, used up, expired or revoked.
 * - `invalid-proof`: the other end of a link does not have the key of the address.
 * - `last-admin`: a group would have members, but no admin.
 * - `no-space`: the gateway's disk, or the network, has no room for an attachment.
 * - `not-found`: there is no such person, device, group, member or file, or the network has no address yet.
 * - `not-serving`: the gateway has old rules, or waits for `resume`.
 * - `outdated`: the gateway no longer defines this version of the action.
 * - `over-quota`: an attachment does not fit into the `fileBytes` of its person.
 * - `store-failed`: the browser cannot keep the device's key.
 * - `timeout`: the deadline has passed.
 * - `too-large`: a query has more than 10,000 rows or 32 MiB, an offline copy more than 100,000 rows or 128 MiB, a
 *   file more than 8 GiB, or a person too many devices, invitations or groups.
 * - `unreachable`: no gateway answers.
 * - `unsent`: `forget` without `force` would discard edits.
 * - `unsupported`: only a peer can make this call, or the page has no WebCrypto.
 */
export type AccessErrorCode =
  | 'aborted'
  | 'already-admitted'
  | 'busy'
  | 'denied'
  | 'failed'
  | 'invalid-argument'
  | 'invalid-invitation'
  | 'invalid-proof'
  | 'last-admin'
  | 'no-space'
  | 'not-found'
  | 'not-serving'
  | 'outdated'
  | 'over-quota'
  | 'store-failed'
  | 'timeout'
  | 'too-large'
  | 'unreachable'
  | 'unsent'
  | 'unsupported';

/** The error class of clients and gateways. Branch on `code`; `message` is for people and may change. */
export class AccessError extends CodedError<AccessErrorCode> {
  override name = 'AccessError';
}

/** Throw it in an action to reject the action with a text for its caller. The texts of other errors stay at the gateway. */
export class Refusal extends CodedError<'refused'> {
  override name = 'Refusal';

  constructor(message: string) {
    super('refused', message);
  }
}

export const checks: Checks = /* @__PURE__ */ new Checks(AccessError);
