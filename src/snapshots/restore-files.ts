import type { Files } from '../services/files/types.ts';
import { BlockReader } from './block-reader.ts';
import { sizeOf } from './byte-reader.ts';
import { checks } from './errors.ts';
import { readFiles, sourceIn, type StoreFile } from './file-reader.ts';
import type { SnapshotOptions, SnapshotSource, SnapshotSummary } from './types.ts';
import { checkOptions } from './verify.ts';

/** The result of `restoreFiles`. `missingFiles` are those that the backup could not read. */
export type RestoredFiles = Pick<SnapshotSummary, 'fileCount' | 'missingFiles'>;

/**
 * Adds the files of a snapshot to a running network, for example after it has lost them. They go to this browser's disk,
 * and other browsers then take their copies as usual. It brings back no pins. If it fails, it can be called again.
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
  const store: StoreFile = async ({ copies }, bytes) =>
    (await files.add(bytes, { copies, pin: 'tabring/restored', signal })).id;

  const reader = await BlockReader.open(sourceIn(files.ring.environment, source), signal);
  try {
    await readFiles(reader, { size, store, onProgress });
    const { fileCount, missingFiles } = reader.summary;
    return { fileCount, missingFiles };
  } finally {
    reader.close();
  }
}
