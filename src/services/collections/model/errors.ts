import { Checks } from '../../../kit/checks.ts';
import { codeOf, CodedError } from '../../../kit/errors.ts';
import type { StoredRow } from './values/stored-row.ts';

/**
 * The code of a `CollectionError`. Calls of a collection can also reject with a `TabringError`.
 * - `aborted`: the caller's `AbortSignal` fired, the collection was closed while its local copy was read, or a
 *   `Presence` or a history is closed.
 * - `invalid-argument`: an option, a condition or a key is not valid.
 * - `invalid-row`: the validator rejected the row, or a field cannot be indexed.
 * - `duplicate`: another row has the same key, or the same value in a unique index.
 * - `not-found`: the row to update does not exist, the row that a field of `references` names, or the entry to revert.
 * - `overlap`: the row's interval overlaps that of another row, against `noOverlap`.
 * - `referenced`: the row cannot be deleted, because another row refers to it.
 * - `check-failed`: one of the collection's `checks` has refused. The error has its message, and `check` names it.
 * - `changed`: undo, redo or `revert` would overwrite a later change, or an offline write one that its author has not seen.
 * - `irreversible`: the history lacks values of the entry to revert, because it was shortened or a row was erased.
 * - `outdated`: another `version` of the page has replaced a field that this write or query needs, the gateway does
 *   not know a field of the row, or this page lacks one of the collection's `checks`.
 * - `timeout`: the call's `timeoutMs` expired while it waited for other work of this tab, such as earlier writes.
 * - `no-index`: no index serves the query. The message names the index to declare.
 * - `index-building`: the index that the query needs is not complete yet.
 * - `incomplete`: the local copy was not complete in time.
 * - `rows-lost`: reported to `onError` when the network has continued for good without some rows; see `gaps`.
 * - `syntax`: an SQL query was refused; `position` says where.
 * - `invalid-file`: a file cannot be imported; `line` says where.
 * - `too-large`: reported to `onError` when an observed list has more rows than it can show.
 * - `busy`: the collection was reorganised too often during one call.
 */
export type CollectionErrorCode =
  | 'aborted'
  | 'invalid-argument'
  | 'invalid-row'
  | 'duplicate'
  | 'not-found'
  | 'overlap'
  | 'referenced'
  | 'check-failed'
  | 'changed'
  | 'irreversible'
  | 'outdated'
  | 'timeout'
  | 'no-index'
  | 'index-building'
  | 'incomplete'
  | 'rows-lost'
  | 'syntax'
  | 'invalid-file'
  | 'too-large'
  | 'busy';

/** The row that a write could not change, and the row that is in its way, if that is another one. */
export interface RefusedRows {
  readonly id: string | number;
  readonly other?: string | number;
  /** The collection of `other`, if that is another one. */
  readonly collection?: string;
}

/** The check that has refused a write, and the row for which it ran. */
export type FailedCheck = {
  /** Its name in the option `checks`. */
  readonly name: string;
  readonly collection: string;
  /** The key of the row. A gateway leaves it out if the client may not read that row. */
  readonly id?: string | number;
};

interface Details {
  readonly check?: FailedCheck | undefined;
  /** See `checkedRowOf`. */
  readonly checkedRow?: StoredRow | undefined;
  readonly cause?: unknown;
  readonly limit?: CodedError['limit'];
  /** See `hintOf`. */
  readonly hint?: string | undefined;
  /** See `rowsOf`. */
  readonly rows?: RefusedRows;
  readonly position?: number;
  readonly line?: number;
}

const allDetails = /* @__PURE__ */ new WeakMap<object, Details>();

/** The error class of collections. Branch on `code`; `message` is for people and may change. */
export class CollectionError extends CodedError<CollectionErrorCode> {
  /** For `syntax`: the offset in the query text, from 0. Otherwise null. */
  readonly position: number | null;
  /** For errors in an imported file: the line number, from 1. Otherwise null. */
  readonly line: number | null;
  /** For `check-failed`: the check and its row. */
  declare readonly check?: FailedCheck;

  constructor(code: CollectionErrorCode, message: string, details: Details = {}) {
    super(code, message, details);
    this.name = 'CollectionError';
    this.position = details.position ?? null;
    this.line = details.line ?? null;
    const check = details.check ?? failedCheckOf(details.cause);
    if (check) this.check = check;
    allDetails.set(this, details);
  }
}

/** Shorthand for the most frequent error. */
export function invalid(message: string, limit?: CodedError['limit']): CollectionError {
  return new CollectionError('invalid-argument', message, { limit });
}

export function limitOf(error: unknown): CodedError['limit'] {
  return error instanceof CodedError ? error.limit : undefined;
}

/** The part of an error's message that quotes no stored value, so that a gateway may pass it on. */
export function hintOf(error: unknown): string | undefined {
  return allDetails.get(error as object)?.hint;
}

/** The rows of `changed`, the `duplicate` of a unique value, `overlap`, `referenced`, or the `not-found` of a missing parent. */
export function rowsOf(error: unknown): RefusedRows | undefined {
  return allDetails.get(error as object)?.rows;
}

export function failedCheckOf(error: unknown): FailedCheck | undefined {
  return error instanceof CollectionError ? error.check : undefined;
}

/** The row for which a check has failed in this tab: as it would have been, or as it was before its deletion. */
export function checkedRowOf(error: unknown): StoredRow | undefined {
  return allDetails.get(error as object)?.checkedRow;
}

export function aborted(cause: unknown): CollectionError {
  return new CollectionError('aborted', 'the call was aborted', { cause });
}

const outdatedPages = /* @__PURE__ */ new WeakSet<object>();

/** An error `outdated` that another version of the page would not meet. The outbox keeps such an edit. */
export function outdatedPage(problem: string, advice = 'reload the page'): CollectionError {
  const error = new CollectionError('outdated', `${problem}: ${advice}`);
  outdatedPages.add(error);
  return error;
}

/** Whether the error was made by `outdatedPage`. */
export function needsNewPage(error: unknown): boolean {
  return outdatedPages.has(error as object);
}

/** Whether the error is a bug or a bad argument, and no condition of the ring. */
export function isMistake(error: unknown): boolean {
  return codeOf(error) === undefined || codeOf(error) === 'invalid-argument';
}

export const checks: Checks = /* @__PURE__ */ new Checks(CollectionError);
