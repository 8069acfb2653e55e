import { FilesError } from '../../services/files/index.ts';
import type { Environment } from '../../index.ts';
import { chunksOf, slicesOf } from '../../kit/chunks.ts';
import { concernsOneStream, failuresIn, type ItemFailure } from '../../kit/item-failures.ts';
import { CHUNK_BYTES } from './chunks.ts';
import { BackupError } from './errors.ts';
import type { Packer } from './packer.ts';
import type { Chunk, Item } from './snapshot-index.ts';
import type { BackupFolder, BackupItem, SaveOptions } from './types.ts';

const PATH_LENGTH_MAX = 4_096;

type Data = NonNullable<BackupItem['data']>;

/** What was read of a folder. */
export interface FolderContents {
  readonly items: Item[];
  readonly failures: ItemFailure[];
  fileCount: number;
  size: number;
}

/** Reads every file of a folder into the packer, one chunk at a time. It skips the files that cannot be read. */
export async function readFolder(
  environment: Environment,
  folder: BackupFolder,
  packer: Packer,
  { signal, onProgress }: SaveOptions,
): Promise<FolderContents> {
  const read: FolderContents = { items: [], failures: [], fileCount: 0, size: 0 };
  const report = (bytes: number): void =>
    onProgress?.({ phase: 'reading', fileCount: read.fileCount, bytes: read.size + bytes });
  const checkSignal = (): void => {
    if (signal?.aborted) throw new FilesError('aborted', 'the save was aborted');
  };
  const addFile = async ({ path, modifiedAt }: BackupItem, data: Data): Promise<void> => {
    const chunks: Chunk[] = [];
    let size = 0;
    for await (const next of chunksOrError(environment, data)) {
      checkSignal();
      if ('error' in next) return void read.failures.push({ path, error: next.error });
      chunks.push(await packer.add(next));
      report((size += next.length));
    }
    read.items.push([path, modifiedAt ?? null, chunks]);
    read.fileCount += 1;
    read.size += size;
    report(0);
  };
  const paths = new Set<string>();
  try {
    for await (const given of folder) {
      const item = itemOf(given);
      if (paths.has(item.path)) throw invalid(`the folder has the path "${item.path}" twice`);
      paths.add(item.path);
      if (item.data) await addFile(item, item.data);
      else read.items.push([item.path, item.modifiedAt ?? null, null]);
    }
  } catch (error) {
    for (const failure of failuresIn(error)) read.failures.push(failure);
  }
  return read;
}

/** The chunks of a file. If it cannot be read to its end, the last value has the reason. */
async function* chunksOrError(
  environment: Environment,
  data: Data,
): AsyncGenerator<Uint8Array<ArrayBuffer> | { readonly error: unknown }> {
  try {
    if (!(data instanceof Blob)) return yield* chunksOf(data.stream(), CHUNK_BYTES);
    let size = 0;
    for await (const bytes of slicesOf(data, CHUNK_BYTES, environment)) {
      size += bytes.length;
      yield bytes;
    }
    // Not every browser refuses to read a file that has become shorter.
    if (size !== data.size) throw new DOMException('the file has changed', 'NotReadableError');
  } catch (error) {
    if (!concernsOneStream(error)) throw error;
    yield { error };
  }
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
