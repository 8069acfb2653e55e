import { streamOfBlob } from '../kit/blob-stream.ts';
import type { Files } from '../services/files/types.ts';
import { BlockReader } from './block-reader.ts';
import { sizeOf } from './byte-reader.ts';
import { checks, damaged } from './errors.ts';
import type { FileHead } from './format.ts';
import type { SnapshotOptions, SnapshotSource, SnapshotSummary } from './types.ts';
import { checkOptions } from './verify.ts';

/** The result of `restoreFiles`. `missingFiles` are those that the backup could not read. */
export type RestoredFiles = Pick<SnapshotSummary, 'fileCount' | 'missingFiles'>;

/** Ends the bytes of a file that the backup could read only in part. */
class Incomplete extends Error {}

/**
 * Adds the files of a snapshot to this browser's disk. Call it after `restore` and `join`, which bring back their pins.
 * Other browsers then take their copies as usual. If it fails, it can be called again.
 *
 * @throws SnapshotError `not-a-snapshot`, `later-format`, `truncated`, `damaged`; the errors of `files.add`.
 */
export async function restoreFiles(
  files: Files,
  source: SnapshotSource,
  options: SnapshotOptions = {},
): Promise<RestoredFiles> {
  checks.files(files);
  const { signal, onProgress } = checkOptions(options);
  const size = sizeOf(source);
  const { environment } = files.ring;
  const opener = source instanceof Blob ? () => streamOfBlob(source, environment) : source;
  const reader = await BlockReader.open(opener, signal);
  const report = (): void => {
    const { bytes } = reader.summary;
    onProgress?.({ phase: 'files', share: size === null ? null : bytes / size, bytes });
  };
  try {
    for (let block = await reader.next(); block; block = await reader.next()) {
      if (block.kind === 'file') await addFile(files, block.body, { reader, signal, report });
    }
    report();
    const { fileCount, missingFiles } = reader.summary;
    return { fileCount, missingFiles };
  } finally {
    reader.close();
  }
}

type Reading = Pick<SnapshotOptions, 'signal'> & { readonly reader: BlockReader; report(): void };

async function addFile(
  files: Files,
  { id, size, copies }: FileHead,
  { reader, signal, report }: Reading,
): Promise<void> {
  let leftBytes = size;
  const pull = async (stream: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const block = await reader.next();
    if (block?.kind !== 'data') throw new Incomplete();
    stream.enqueue(block.body);
    leftBytes -= block.body.length;
    if (leftBytes === 0) stream.close();
    report();
  };
  try {
    const added = await files.add(new ReadableStream({ pull }, { highWaterMark: 0 }), {
      copies,
      pin: 'tabring/restored',
      signal,
    });
    if (added.id !== id) throw damaged(`the bytes of file ${id} have another hash`);
  } catch (error) {
    if (!(error instanceof Incomplete)) throw error;
  }
}
