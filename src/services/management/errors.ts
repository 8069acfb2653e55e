import { Checks } from '../../kit/checks.ts';
import { CodedError, retryReasonOf } from '../../kit/errors.ts';

/**
 * The code of a `ManagementError`. Calls of a manager can also reject with a `TabringError`.
 * - `invalid-argument`: an option or the definition of a loop is not valid.
 * - `invalid-policy`: a policy was refused; `path` says where.
 * - `syntax`: an SQL query was refused; `position` says where.
 * - `owned`: another loop has this name, or owns this actuator.
 * - `limit`: the ring has too many standing queries, or a value is too large.
 * - `stale-epoch`: an action came from a tab that no longer runs the ring loops.
 * - `aborted`, `timeout`: the signal of `faults` fired, or its deadline passed. A detector or an actuator that takes
 *   over a minute also fails with `timeout`.
 * - `closed`: the manager was closed.
 */
export type ManagementErrorCode =
  | 'invalid-argument'
  | 'invalid-policy'
  | 'syntax'
  | 'owned'
  | 'limit'
  | 'stale-epoch'
  | 'aborted'
  | 'timeout'
  | 'closed';

interface Details {
  readonly cause?: unknown;
  readonly path?: string;
  readonly position?: number;
}

/** The error class of management. Branch on `code`; `message` is for people and may change. */
export class ManagementError extends CodedError<ManagementErrorCode> {
  /** For `invalid-policy`: the field, such as `balance.goal.max`. Otherwise null. */
  readonly path: string | null;
  /** For `syntax`: the offset in the query text, from 0. Otherwise null. */
  readonly position: number | null;

  constructor(code: ManagementErrorCode, message: string, details: Details = {}) {
    super(code, message, details);
    this.name = 'ManagementError';
    this.path = details.path ?? null;
    this.position = details.position ?? null;
  }
}

export const checks: Checks = new Checks(ManagementError);

export function invalid(message: string): ManagementError {
  return new ManagementError('invalid-argument', message);
}

/** Throws `closed` if the signal of the manager's lifetime has fired. */
export function checkOpen(signal: AbortSignal): void {
  if (signal.aborted) throw new ManagementError('closed', 'the manager was closed');
}

/** Whether the failure comes from a ring or a host that is changing. A later try may succeed, so it is not reported. */
export function isExpected(error: unknown): boolean {
  if (error instanceof ManagementError) return error.code === 'stale-epoch';
  if (!(error instanceof CodedError)) return false;
  return retryReasonOf(error.code) !== undefined || error.code === 'not-run';
}

export { messageOf } from '../../kit/errors.ts';
