import { messageOf } from '../../../kit/errors.ts';
import { isUnreadable } from '../../../kit/item-failures.ts';
import { explainError } from '../../../elements/index.ts';
import { FilesError, type FilesErrorCode, type FileStatus } from '../../../services/files/index.ts';
import { TabringError } from '../../../index.ts';

const UNITS = ['kB', 'MB', 'GB', 'TB'];
const DATES = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

const FILE_PROBLEMS: Readonly<Partial<Record<FilesErrorCode, string>>> = {
  away: 'The browsers that have this file are offline. Try again later.',
  lost: 'All browsers that had this file are gone.',
  gone: 'The content of this file has been deleted.',
  denied: 'You are not allowed to read this file.',
  damaged: 'Every copy of this file that can be reached is damaged.',
  'no-space': 'This browser has no room for the file.',
  'too-large': 'A file must not be larger than 8 GiB.',
  aborted: 'Cancelled.',
};

/** A number of bytes for people, such as `1.5 MB`. Its space does not break. */
export function formatSize(bytes: number): string {
  if (bytes < 1_000) return count(bytes, 'byte').replace(' ', '\u00a0');
  let value = bytes / 1_000;
  let unit = 0;
  for (; value >= 999.5 && unit < UNITS.length - 1; unit++) value /= 1_000;
  return `${value.toLocaleString(undefined, { maximumFractionDigits: value < 10 ? 1 : 0 })}\u00a0${UNITS[unit]}`;
}

export function formatTime(ms: number): string {
  return DATES.format(ms);
}

export function count(number: number, noun: string): string {
  return `${number.toLocaleString()} ${noun}${number === 1 ? '' : 's'}`;
}

export function describeStatus({ state, copies, keepers }: FileStatus): string {
  const present = keepers.filter(({ isPresent }) => isPresent).length;
  switch (state) {
    case 'local':
      return 'Only in this browser';
    case 'at-risk':
      return present === 0 ? 'Readable, not kept' : `In ${present} of ${count(copies, 'browser')}`;
    case 'kept':
      return `Kept in ${count(present, 'browser')}`;
    case 'away':
      return 'Its browsers are offline';
    case 'lost':
      return 'Lost';
    default:
      return state satisfies never;
  }
}

/** An error of a drive, of files or of the ring, as a sentence for the user of a page. */
export function describeError(error: unknown): string {
  if (error instanceof TabringError) return explainError(error).advice;
  if (error instanceof DOMException && isUnreadable(error)) {
    return 'The file has changed or moved since it was selected, or it cannot be read.';
  }
  const known = error instanceof FilesError ? FILE_PROBLEMS[error.code] : undefined;
  const text = known ?? messageOf(error);
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}
