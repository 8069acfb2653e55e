import { streamOfBlob } from '../../../kit/blob-stream.ts';
import { PIECE_BYTES } from '../disk/disk.ts';
import type { FileId, Files } from '../types.ts';
import type { Answer } from './answer-worker.ts';
import type { RelayedRequest } from './messages.ts';
import { parseRange } from './range.ts';

/** The calls of `Files` that a response needs. */
export type FileSource = Pick<Files, 'size' | 'read'>;

/** A file to respond with. */
export interface ServedFile {
  readonly id: FileId;
  /** Headers such as `content-type`, with names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
}

const STATUS_BY_CODE: Readonly<Record<string, number>> = {
  'invalid-argument': 400,
  denied: 403,
  'not-found': 404,
  gone: 410,
  lost: 410,
  damaged: 502,
  'no-space': 507,
};

/** A response of plain text. */
export function textAnswer(status: number, text: string): Answer {
  const headers = { 'content-type': 'text/plain; charset=utf-8' };
  return { status, headers, body: skip => streamOfBlob(new Blob([text]).slice(skip)) };
}

/** The response for a failed read. Errors that may pass, such as `away`, get status 503. */
export function errorAnswer(error: unknown): Answer {
  if (!(error instanceof Error && 'code' in error)) throw error;
  return textAnswer(STATUS_BY_CODE[String(error.code)] ?? 503, error.message);
}

/** Responds to `GET` or `HEAD` with a file or a range of it. A failure to read it becomes an error status. */
export async function fileAnswer(
  files: FileSource,
  { id, headers: given }: ServedFile,
  request: Pick<RelayedRequest, 'method' | 'range' | 'destination'>,
  signal: AbortSignal,
): Promise<Answer> {
  try {
    const size = await files.size(id, { signal });
    const range = request.method === 'GET' ? parseRange(request.range, size) : null;
    if (range === 'unsatisfiable') {
      return { status: 416, headers: { 'content-range': `bytes */${size}` }, body: null };
    }
    const { from, to } = range ?? { from: 0, to: size };
    const status = range ? 206 : 200;
    const headers = {
      ...given,
      'accept-ranges': 'bytes',
      'content-length': String(to - from),
      ...(range && { 'content-range': `bytes ${from}-${to - 1}/${size}` }),
      etag: `"${id}"`,
    };
    if (request.method === 'HEAD' || from === to) return { status, headers, body: null };
    const read = (start: number, end = to): ReadableStream<Uint8Array> =>
      files.read(id, { from: start, to: end, signal });
    const isFilmStart = from === 0 && ['video', 'audio'].includes(request.destination);
    // Many films have their index at the end, which the player asks for next. That request reports any failure.
    if (isFilmStart && size > PIECE_BYTES) drain(read(size - 1, size)).catch(() => {});
    // The status must say whether a holder can be reached, so the first byte comes before it.
    await drain(read(from, from + 1));
    return { status, headers, body: skip => read(from + skip) };
  } catch (error) {
    return errorAnswer(error);
  }
}

function drain(stream: ReadableStream<Uint8Array>): Promise<void> {
  return stream.pipeTo(new WritableStream());
}
