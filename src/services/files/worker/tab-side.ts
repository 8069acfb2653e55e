import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Tabring } from '../../../index.ts';
import { checks } from '../errors.ts';
import type { FileId, UrlOptions } from '../types.ts';
import { answerWorker } from './answer-worker.ts';
import { fileAnswer, textAnswer, type FileSource } from './file-answer.ts';
import { FOLDER, parseFilePath, topicOf } from './file-path.ts';

type Ring = Pick<Tabring, 'network'>;

/** A media type with optional parameters, in printable ASCII. */
const MEDIA_TYPE = /^[\w!#$&^.+-]+\/[\w!#$&^.+-]+( *;[ -~]*)?$/;

/** The page's first folder: it lies in the service worker's scope, and a URL must not change with the page's route. */
let base: string | undefined;

/** A hash, because a URL reaches the web server if no service worker answers it. */
function tokenOf({ network }: Ring): string {
  return bytesToHex(sha256(utf8ToBytes(`tabring file url: ${network}`))).slice(0, 16);
}

/** See `Files.url`. An empty `type`, as `File.type` can be, means the default. */
export function fileUrl(ring: Ring, id: FileId, { type = '', download }: UrlOptions = {}): string {
  checks.optional('string', { type, download });
  if (type !== '' && !MEDIA_TYPE.test(type)) {
    throw checks.refusal('type', 'a media type such as video/mp4', type);
  }
  base ??= globalThis.location ? new URL('./', location.href).href : '/';
  const query = new URLSearchParams({
    ...(type !== '' && { type }),
    ...(download !== undefined && { download }),
  }).toString();
  return `${base}${FOLDER}/${tokenOf(ring)}/${id}${query === '' ? '' : '?'}${query}`;
}

/** The headers that the query of a file's URL asks for. */
export function headersOf({ searchParams }: URL): Record<string, string> {
  const type = searchParams.get('type') ?? '';
  const download = searchParams.get('download');
  const headers = { 'content-type': MEDIA_TYPE.test(type) ? type : 'application/octet-stream' };
  if (download === null) return headers;
  // RFC 8187 allows fewer characters than `encodeURIComponent` leaves.
  const name = encodeURIComponent(download).replace(
    /['()*]/g,
    character => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  return { ...headers, 'content-disposition': `attachment; filename*=UTF-8''${name}` };
}

/** Answers the service worker's requests for the URLs of these files. Returns a function that stops it. */
export function serveFiles(files: FileSource & { readonly ring: Ring }): () => void {
  return answerWorker(topicOf(tokenOf(files.ring)), async (request, signal) => {
    const url = new URL(request.url);
    const id = parseFilePath(url)?.id;
    if (id === undefined) return textAnswer(404, 'this is not the URL of a file');
    return fileAnswer(files, { id, headers: headersOf(url) }, request, signal);
  });
}
