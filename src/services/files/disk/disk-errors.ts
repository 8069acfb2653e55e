import { codeOf, messageOf } from '../../../kit/errors.ts';
import { FilesError } from '../errors.ts';

/** `cause` says why the disk has so little. */
export function noSpace(neededBytes: number, availableBytes: number, cause?: string): FilesError {
  const available = Math.max(0, Math.floor(availableBytes));
  const text = `the disk needs room for ${neededBytes} more bytes, but has ${available}`;
  return new FilesError('no-space', cause ? `${text}: ${cause}` : text);
}

export function notFound(id: string): FilesError {
  return new FilesError('not-found', `file ${id} is not on this disk`);
}

export function closed(why = 'was closed'): FilesError {
  return new FilesError('closed', `the disk ${why}`);
}

export function draftEnded(): RangeError {
  return new RangeError('the draft has been committed or aborted');
}

/** Whether the error is a `DOMException` of this name. */
export function isNamed(error: unknown, name: string): boolean {
  return error instanceof DOMException && error.name === name;
}

/** Maps an error of the browser's storage to a `FilesError`. Other errors are returned as they are. */
export function fromBrowser(cause: unknown): unknown {
  if (!(cause instanceof DOMException) && codeOf(cause) !== 'store-failed') return cause;
  return isNamed(cause, 'QuotaExceededError')
    ? new FilesError('no-space', "the browser's storage is full", { cause })
    : new FilesError('disk-failed', `the browser's storage failed: ${messageOf(cause)}`, { cause });
}
