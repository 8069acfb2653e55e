import { FilesError } from '../../services/files/index.ts';
import type { Environment } from '../../index.ts';
import { chunksOf, slicesOf } from '../../kit/chunks.ts';
import { CHUNK_BYTES } from './chunks.ts';
import { BackupError } from './errors.ts';
import type { Packer } from './packer.ts';
import type { Chunk, Item } from './snapshot-index.ts';
import type { BackupFolder, BackupItem, SaveOptions } from './types.ts';

const PATH_LENGTH_MAX = 4_096;

/** Reads every file of a folder into the packer, one chunk at a time. */
export async function readFolder(
  environment: Environment,
  folder: BackupFolder,
  packer: Packer,
  { signal, onProgress }: SaveOptions,
): Promise<{ items: Item[]; fileCount: number; size: number }> {
  const items = new Map<string, Item>();
  let [fileCount, size] = [0, 0];
  for await (const given of folder) {
    const { path, data, modifiedAt = null } = itemOf(given);
    if (items.has(path)) throw invalid(`the folder has the path "${path}" twice`);
    const chunks: Chunk[] = [];
    items.set(path, [path, modifiedAt, data ? chunks : null]);
    if (!data) continue;
    for await (const bytes of data instanceof Blob
      ? slicesOf(data, CHUNK_BYTES, environment)
      : chunksOf(data.stream(), CHUNK_BYTES)) {
      if (signal?.aborted) throw new FilesError('aborted', 'the save was aborted');
      chunks.push(await packer.add(bytes));
      size += bytes.length;
      onProgress?.({ phase: 'reading', fileCount, bytes: size });
    }
    fileCount += 1;
    onProgress?.({ phase: 'reading', fileCount, bytes: size });
  }
  return { items: [...items.values()], fileCount, size };
}

function itemOf(given: BackupItem | File): BackupItem {
  const item =
    given instanceof File
      ? {
          path: given.webkitRelativePath || given.name,
          data: given,
          modifiedAt: given.lastModified,
        }
      : given;
  if (typeof item?.path !== 'string' || !Number.isFinite(item.modifiedAt ?? 0)) {
    throw invalid('an item must be a File, or { path, data, modifiedAt } with a time in ms');
  }
  const { path, data } = item;
  if (!isRelative(path)) {
    const rule = `a path must be relative, without empty, "." or ".." names, and at most ${PATH_LENGTH_MAX} characters`;
    throw invalid(`${rule}, got "${path.slice(0, 80)}"`);
  }
  if (data !== undefined && typeof data?.stream !== 'function') {
    throw invalid(`the data of "${path}" must be a Blob, or undefined for a folder`);
  }
  return item;
}

function isRelative(path: string): boolean {
  if (path.length > PATH_LENGTH_MAX || !path.isWellFormed() || path.includes('\0')) return false;
  return path.split('/').every(name => name !== '' && name !== '.' && name !== '..');
}

function invalid(text: string): BackupError {
  return new BackupError('invalid-argument', text);
}
