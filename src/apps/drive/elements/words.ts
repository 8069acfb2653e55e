import { messageOf } from '../../../kit/errors.ts';
import { isUnreadable } from '../../../kit/item-failures.ts';
import { explainError } from '../../../elements/index.ts';
import { isolate } from '../../../elements/texts/direction.ts';
import { counted } from '../../../kit/words.ts';
import { FilesError, type FilesErrorCode, type FileStatus } from '../../../services/files/index.ts';
import { TabringError } from '../../../index.ts';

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

export function formatTime(ms: number): string {
  return isolate(DATES.format(ms));
}

/** A name or a path within a sentence. */
export function quoted(name: string): string {
  return `“${isolate(name)}”`;
}

export function describeStatus({ state, copies, keepers }: FileStatus): string {
  const present = keepers.filter(({ isPresent }) => isPresent).length;
  switch (state) {
    case 'local':
      return 'Only in this browser';
    case 'at-risk':
      return present === 0
        ? 'Readable, not kept'
        : `In ${present} of ${counted(copies, 'browser')}`;
    case 'kept':
      return `Kept in ${counted(present, 'browser')}`;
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
