import * as v from 'valibot';
import { imported } from '../../kit/errors.ts';
import type { Wait } from '../../kit/waiting.ts';
import type { FileId, Files } from '../../services/files/index.ts';
import { invalid, SitesError } from './errors.ts';
import { checkPath } from './paths.ts';
import type { PublishOptions, SiteFile, SiteFolder } from './types.ts';

const FILES_MAX = 10_000;
/** Each file takes a transaction. */
const CONCURRENT_FILES = 8;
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

/** The folder's files with their checked paths, a few at a time. */
async function* batchesOf(
  folder: SiteFolder,
  fallback: string | undefined,
): AsyncGenerator<[string, SiteFile][]> {
  const paths = new Set<string>();
  const batch: [string, SiteFile][] = [];
  for await (const file of filesOf(folder)) {
    const path = checkPath(file?.path);
    if (paths.has(path)) throw invalid(`the folder has the path "${path}" twice`);
    if (paths.add(path).size > FILES_MAX) {
      throw new SitesError('too-large', `a site can have at most ${FILES_MAX} files`);
    }
    if (batch.push([path, file]) === CONCURRENT_FILES) yield batch.splice(0);
  }
  if (fallback !== undefined && !paths.has(fallback)) {
    throw invalid(`fallback must be the path of a file of the folder, got "${fallback}"`);
  }
  yield batch;
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Adds a folder's files and their index. */
export async function addFolder(
  files: Files,
  folder: SiteFolder,
  { onProgress, fallback, ...options }: PublishOptions,
): Promise<{ index: SiteIndex; indexId: FileId; size: number }> {
  // Visitors do not need the table of types.
  const { default: mime } = await files.ring.environment.external(imported(import('mime/lite')));
  const index = new Map<string, { id: FileId; type: string }>();
  // With a named pin, the files of a publication that fails are collected.
  const adding = { ...options, pin: 'sites/new' };
  let size = 0;
  const add = async ([path, file]: [string, SiteFile]): Promise<void> => {
    const added =
      'id' in file
        ? { id: file.id, size: await files.size(file.id, options) }
        : await files.add(file.data, adding);
    const type = mime.getType(path) ?? 'application/octet-stream';
    const charset = type.startsWith('text/') ? '; charset=utf-8' : '';
    index.set(path, { id: added.id, type: type + charset });
    size += added.size;
    onProgress?.(index.size);
  };
  // A folder that is known as a whole is refused before any file is added.
  const batches = batchesOf(folder, fallback);
  for await (const batch of Symbol.asyncIterator in Object(folder)
    ? batches
    : await collect(batches)) {
    await Promise.all(batch.map(add));
  }
  if (index.size === 0) throw invalid('the folder must have at least one file');
  const { id: indexId } = await files.add(JSON.stringify([...index]), adding);
  return { index, indexId, size };
}

/** Reads the index of a version. Rejects with `damaged`, or as `Files.blob` does. */
export async function readIndex(files: Files, id: FileId, wait: Wait): Promise<SiteIndex> {
  const blob = await files.blob(id, { to: INDEX_BYTES_MAX, ...wait });
  const result = v.safeParse(INDEX, await files.ring.environment.external(blob.text()), {
    abortEarly: true,
  });
  if (!result.success) throw new SitesError('damaged', `file ${id} is not the index of a site`);
  return new Map(result.output);
}
