import { Checks } from '../../kit/checks.ts';
import { CodedError } from '../../kit/errors.ts';

/**
 * The code of a `FilesError`. Calls that use the ring's store can also reject with a `TabringError`.
 * - `invalid-argument`: an id, a range, an option or the data is not valid, or a second open has other settings.
 * - `too-large`: the file has more than 8 GiB.
 * - `not-found`: no file with this id has been added.
 * - `gone`: the file had no pin and has been deleted.
 * - `away`: no browser that has the file can be reached now.
 * - `lost`: every disk that kept the file is lost.
 * - `denied`: every reachable holder of the file refused this reader.
 * - `damaged`: every reachable copy of a piece fails its hash.
 * - `no-space`: this browser's disk has no room for the file; for `kept`, the other browsers have none.
 * - `disk-failed`: the browser refused or failed an operation on its disk; see `cause`.
 * - `aborted`: the caller's `AbortSignal` fired.
 * - `timeout`: the caller's `timeoutMs` passed.
 * - `closed`: `close` was called, or the browser's site data was cleared.
 */
export type FilesErrorCode =
  | 'invalid-argument'
  | 'too-large'
  | 'not-found'
  | 'gone'
  | 'away'
  | 'lost'
  | 'denied'
  | 'damaged'
  | 'no-space'
  | 'disk-failed'
  | 'aborted'
  | 'timeout'
  | 'closed';

/** The error class of files. Branch on `code`; `message` is for people and may change. */
export class FilesError extends CodedError<FilesErrorCode> {
  override name = 'FilesError';
}

export const checks = new Checks(FilesError);
