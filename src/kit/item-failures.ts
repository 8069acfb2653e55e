import { codeOf, CodedError } from './errors.ts';

/** An item that long work has left out, and why. */
export interface ItemFailure {
  readonly path: string;
  readonly error: unknown;
}

/** The codes of a stored file that cannot be read now, while others can. */
const UNREADABLE: ReadonlySet<unknown> = new Set([
  'away',
  'lost',
  'gone',
  'not-found',
  'denied',
  'damaged',
]);

/** Whether the error says that one file cannot be read: a stored one, or a `File` that has changed on its disk. */
export function isUnreadable(error: unknown): boolean {
  if (error instanceof DOMException) {
    return error.name === 'NotReadableError' || error.name === 'NotFoundError';
  }

  return UNREADABLE.has(codeOf(error));
}

/**
 * Whether an error of an item's stream concerns only that item. A stream may fail with anything: that of a changed `File`
 * has a `TypeError` in Chromium. An abort, a deadline or an absent ring would repeat for every further item.
 */
export function concernsOneStream(error: unknown): boolean {
  if (error instanceof CodedError) return isUnreadable(error);
  if (!(error instanceof DOMException)) return true;

  return error.name !== 'AbortError' && error.name !== 'TimeoutError';
}

/** The items that a source of items names in its final error, after it has yielded all others. Rethrows other errors. */
export function failuresIn(error: unknown): readonly ItemFailure[] {
  if (error instanceof Error && 'failures' in error && Array.isArray(error.failures)) {
    return error.failures as ItemFailure[];
  }
  throw error;
}
