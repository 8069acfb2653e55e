import { Checks } from '../../kit/checks.ts';
import { fromErrorData as restore, type ErrorData } from '../../kit/error-data.ts';
import { CodedError } from '../../kit/errors.ts';

export { toErrorData, type ErrorData } from '../../kit/error-data.ts';

/**
 * The code of an `ObjectsError`. Except for `outcome-unknown`, the call has changed nothing.
 * - `invalid-argument`: an argument, an option, a class or a ticket is not valid, or a method has
 *   produced something that cannot be stored.
 * - `unknown-method`: the class has no such method.
 * - `too-large`: the state, the arguments, the reply or the number of objects exceeds its limit.
 * - `read-only`: a method that is listed in `reads` tried to change something.
 * - `cycle`: `in` reached an object whose method is running, or a composite would contain itself.
 * - `timeout`: the method ran for more than five seconds, or `withdraw` or a variable passed its deadline.
 * - `busy`: too many calls or posts wait for the object, or a partition is full.
 * - `unreachable`: the ring or the host did not answer before the deadline.
 * - `no-host`: no open tab can run the object.
 * - `no-majority`: the network continues without a majority, so objects are read-only.
 * - `frozen`: the object was frozen until the deadline.
 * - `pinned`: the object cannot be moved while it is pinned.
 * - `deleted`: the object was deleted. A call that was retried across the deletion gets this too.
 * - `outcome-unknown`: the call may or may not have taken effect; see `settled`.
 * - `not-run`: an earlier call to the object ended with `outcome-unknown`.
 * - `aborted`: the caller's `AbortSignal` fired.
 * - `closed`: the space was closed, or the tab has left the ring.
 * - `unbound`: the port is not bound.
 * - `already-bound`: the variable has another value.
 * - `outdated`: this tab's class is too old for the object.
 * - `migration-failed`: a function of `migrate` threw, or is missing.
 * - `host-lost`: the host failed each time that it ran a post or an alarm.
 * - `corrupt`: a stored row or a message does not have the expected form.
 */
export type ObjectsErrorCode =
  | 'invalid-argument'
  | 'unknown-method'
  | 'too-large'
  | 'read-only'
  | 'cycle'
  | 'timeout'
  | 'busy'
  | 'unreachable'
  | 'no-host'
  | 'no-majority'
  | 'frozen'
  | 'pinned'
  | 'deleted'
  | 'outcome-unknown'
  | 'not-run'
  | 'aborted'
  | 'closed'
  | 'unbound'
  | 'already-bound'
  | 'outdated'
  | 'migration-failed'
  | 'host-lost'
  | 'corrupt';

/** What became of a call that ended with `outcome-unknown`. */
export type Settlement =
  /** It took effect. */
  | { readonly status: 'fulfilled'; readonly value: unknown }
  /** Its method threw. */
  | { readonly status: 'rejected'; readonly reason: Error }
  /** It did not run, and never will. */
  | { readonly status: 'cancelled' }
  /** The ring no longer has a record of it, or the space was closed. */
  | { readonly status: 'unknown' };

interface Details {
  readonly cause?: unknown;
  readonly settled?: Promise<Settlement>;
}

/** The error class of objects. Branch on `code`; `message` is for people and may change. */
export class ObjectsError extends CodedError<ObjectsErrorCode> {
  /** For `outcome-unknown`: resolves once a commit has found or cancelled the call. Otherwise null. */
  readonly settled: Promise<Settlement> | null;

  constructor(code: ObjectsErrorCode, message: string, details: Details = {}) {
    super(code, message, details);
    this.name = 'ObjectsError';
    this.settled = details.settled ?? null;
  }
}

export const checks: Checks = new Checks(ObjectsError);

/** Shorthand for the most frequent error. */
export function invalid(message: string): ObjectsError {
  return new ObjectsError('invalid-argument', message);
}

/** Whether the error is an `ObjectsError` with this code. */
export function hasCode(error: unknown, code: ObjectsErrorCode): error is ObjectsError {
  return error instanceof ObjectsError && error.code === code;
}

/** The inverse of `toErrorData`. */
export function fromErrorData(data: ErrorData): Error {
  return restore(data, ({ name, code, message }) =>
    name === 'ObjectsError' ? new ObjectsError(code as ObjectsErrorCode, message) : undefined,
  );
}
