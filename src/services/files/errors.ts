/**
 * The code of a `FilesError`. Calls that use the ring's store can also reject with a `TabringError`.
 * - `invalid-argument`: an id, a range, an option or the data is not valid.
 * - `too-large`: the file has more than 8 GiB.
 * - `not-found`: no file with this id has been added.
 * - `gone`: the file had no pin and has been deleted.
 * - `away`: no browser that has the file can be reached now.
 * - `lost`: every disk that kept the file is lost.
 * - `denied`: every reachable holder of the file refused this reader.
 * - `damaged`: every reachable copy of a piece fails its hash.
 * - `no-space`: this browser's disk has no room for the file.
 * - `disk-failed`: the browser refused or failed an operation on its disk; see `cause`.
 * - `aborted`: the caller's `AbortSignal` fired.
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
  | 'closed';

/** The error class of files. Branch on `code`; `message` is for people and may change. */
export class FilesError extends Error {
  /** The kind of error. */
  readonly code: FilesErrorCode;

  constructor(code: FilesErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'FilesError';
    this.code = code;
  }
}

/** The error of a call whose signal has fired. */
export function aborted(signal: AbortSignal): FilesError {
  return new FilesError('aborted', 'the call was aborted', { cause: signal.reason });
}
