/**
 * Why a call of a collection was rejected, beside the codes of `TabringError`, which pass through.
 * - `aborted`: thrown when the caller's `AbortSignal` fired while it waited for the local copy, or the collection
 *   was closed meanwhile.
 * - `invalid-argument`: thrown when an option, a condition or a key is not as documented.
 * - `invalid-row`: thrown when the validator refuses a row, or a field cannot be indexed.
 * - `duplicate`: thrown when another row has this key, or this value of a unique index.
 * - `not-found`: thrown when the row to update is not there.
 * - `changed`: thrown when a row that is to be undone is another one by now, so that it would be overwritten.
 * - `outdated`: thrown when a later `version` of the page has stored the row, and this one cannot make the change.
 * - `timeout`: thrown when a write waited for earlier ones until its `timeoutMs` was over.
 * - `no-index`: thrown when no index serves a query: the message names the one to declare.
 * - `index-building`: thrown when the index that a query needs is not complete yet.
 * - `incomplete`: thrown when the local copy that a query reads was not complete in time.
 * - `syntax`: thrown when a query in SQL cannot be read; `position` says where.
 * - `invalid-file`: thrown when a file to import cannot be read for certain; `line` says where.
 * - `busy`: thrown when the layout of the collection changed again and again during one call.
 */
export type CollectionErrorCode =
  | 'aborted'
  | 'invalid-argument'
  | 'invalid-row'
  | 'duplicate'
  | 'not-found'
  | 'changed'
  | 'outdated'
  | 'timeout'
  | 'no-index'
  | 'index-building'
  | 'incomplete'
  | 'syntax'
  | 'invalid-file'
  | 'busy';

interface Details {
  readonly cause?: unknown;
  readonly position?: number;
  readonly line?: number;
}

/** The error class of collections: `code` says why, `message` says what to do about it. */
export class CollectionError extends Error {
  readonly code: CollectionErrorCode;
  /** Of `syntax`: the place in the text of the query, in characters from 0. */
  readonly position: number | null;
  /** Of `invalid-file`: the line of the file, from 1. */
  readonly line: number | null;

  constructor(code: CollectionErrorCode, message: string, details: Details = {}) {
    super(message, 'cause' in details ? { cause: details.cause } : {});
    this.name = 'CollectionError';
    this.code = code;
    this.position = details.position ?? null;
    this.line = details.line ?? null;
  }
}

/** Shorthand for the most frequent error. */
export function invalid(message: string): CollectionError {
  return new CollectionError('invalid-argument', message);
}

const BUSY_CODES = new Set<unknown>(['conflict', 'timeout', 'no-majority', 'outcome-unknown']);

/** The code of an error of a ring or a collection; undefined of others. */
export function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}

/** Others were in the way, or the ring was slow: the same may succeed later. */
export function isBusy(error: unknown): boolean {
  return BUSY_CODES.has(codeOf(error));
}
