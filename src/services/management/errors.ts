/**
 * The code of a `ManagementError`. Calls of a manager can also reject with a `TabringError`.
 * - `invalid-argument`: an option or the definition of a loop is not valid.
 * - `invalid-policy`: a policy was refused; `path` says where.
 * - `syntax`: an SQL query was refused; `position` says where.
 * - `owned`: another loop has this name, or owns this actuator.
 * - `limit`: the ring has too many standing queries, or a value is too large.
 * - `stale-epoch`: an action came from a tab that no longer runs the ring loops.
 * - `closed`: the manager was closed.
 */
export type ManagementErrorCode =
  | 'invalid-argument'
  | 'invalid-policy'
  | 'syntax'
  | 'owned'
  | 'limit'
  | 'stale-epoch'
  | 'closed';

interface Details {
  readonly cause?: unknown;
  readonly path?: string;
  readonly position?: number;
}

/** The error class of management. Branch on `code`; `message` is for people and may change. */
export class ManagementError extends Error {
  /** The kind of error. */
  readonly code: ManagementErrorCode;
  /** For `invalid-policy`: the field, such as `balance.goal.max`. Otherwise null. */
  readonly path: string | null;
  /** For `syntax`: the offset in the query text, from 0. Otherwise null. */
  readonly position: number | null;

  constructor(code: ManagementErrorCode, message: string, details: Details = {}) {
    super(message, 'cause' in details ? { cause: details.cause } : {});
    this.name = 'ManagementError';
    this.code = code;
    this.path = details.path ?? null;
    this.position = details.position ?? null;
  }
}

/** The text of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
