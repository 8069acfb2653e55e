import { FilesError } from '../errors.ts';

export function noSpace(neededBytes: number, availableBytes: number): FilesError {
  const available = Math.max(0, Math.floor(availableBytes));
  const text = `the disk needs room for ${neededBytes} more bytes, but has ${available}`;
  return new FilesError('no-space', text);
}

export function notFound(id: string): FilesError {
  return new FilesError('not-found', `file ${id} is not on this disk`);
}

export function closed(why = 'was closed'): FilesError {
  return new FilesError('closed', `the disk ${why}`);
}
