import * as v from 'valibot';
import type { FileId, Files } from '../files/index.ts';
import { invalid, SitesError } from './errors.ts';
import { checkPath } from './paths.ts';
import type { PublishOptions, SiteFile, SiteFolder } from './types.ts';

const FILES_MAX = 10_000;
/** More than the index of the most files with the longest paths. */
const INDEX_BYTES_MAX = 24e6;

/** The files of one version, by path. It is stored as a file of JSON. */
export type SiteIndex = ReadonlyMap<string, { readonly id: FileId; readonly type: string }>;

const INDEX = v.pipe(
  v.string(),
  v.parseJson(),
  v.array(
    v.tuple([
      v.string(),
      v.object({ id: v.string(), type: v.pipe(v.string(), v.regex(/^[ -~]+$/)) }),
    ]),
  ),
);

function filesOf(folder: SiteFolder): Iterable<SiteFile> | AsyncIterable<SiteFile> {
  if (typeof folder !== 'object' || folder === null) {
    throw invalid(`folder must be a sequence of files or an object, got ${typeof folder}`);
  }
  if (Symbol.iterator in folder || Symbol.asyncIterator in folder) {
    return folder as Iterable<SiteFile>;
  }
  return Object.entries(folder).map(([path, data]) => ({ path, data }));
}

/** Adds a folder's files and their index. */
export async function addFolder(
  files: Files,
  folder: SiteFolder,
  { signal, onProgress }: PublishOptions,
): Promise<{ index: SiteIndex; indexId: FileId; size: number }> {
  // Visitors do not need the table of types.
  const { default: mime } = await files.ring.environment.external(import('mime/lite'));
  const options = signal ? { signal } : {};
  const index = new Map<string, { id: FileId; type: string }>();
  let size = 0;
  for await (const file of filesOf(folder)) {
    const path = checkPath(file?.path);
    if (index.has(path)) throw invalid(`the folder has the path "${path}" twice`);
    if (index.size === FILES_MAX) {
      throw new SitesError('too-large', `a site can have at most ${FILES_MAX} files`);
    }
    const added =
      'id' in file
        ? { id: file.id, size: await files.size(file.id, options) }
        : await files.add(file.data, options);
    const type = mime.getType(path) ?? 'application/octet-stream';
    index.set(path, {
      id: added.id,
      type: type.startsWith('text/') ? `${type}; charset=utf-8` : type,
    });
    size += added.size;
    onProgress?.(index.size);
  }
  if (index.size === 0) throw invalid('the folder must have at least one file');
  const { id: indexId } = await files.add(JSON.stringify([...index]), options);
  return { index, indexId, size };
}

/** Reads the index of a version. Rejects with `damaged`, or as `Files.blob` does. */
export async function readIndex(
  files: Files,
  id: FileId,
  signal?: AbortSignal,
): Promise<SiteIndex> {
  const blob = await files.blob(id, { to: INDEX_BYTES_MAX, ...(signal && { signal }) });
  const result = v.safeParse(INDEX, await files.ring.environment.external(blob.text()));
  if (!result.success) throw new SitesError('damaged', `file ${id} is not the index of a site`);
  return new Map(result.output);
}
