import { randomBytes } from 'node:crypto';
import { open, rename, rm, writeFile } from 'node:fs/promises';
import type { Encrypter } from 'age-encryption';
import { assert } from '../../src/core/kernel/machine.ts';
import type { SnapshotProgress, SnapshotSummary } from '../../src/snapshots/index.ts';
import { messageOf, onDisk } from '../exit.ts';
import type { CallTool } from '../tool-tab.ts';

/** The end of a file's name while it is written. */
export const PARTIAL = /\.[0-9a-f]{8}\.partial$/;

export type BackupRequest = {
  /** Runs work with a page that is on the ring. */
  readonly withPage: <T>(work: (call: CallTool) => Promise<T>) => Promise<T>;
  readonly hasFiles: boolean;
  readonly encrypter: Encrypter | null;
  /** The temporary file is named after this path, and lies beside it. */
  readonly path: string;
  /** The final path, in the same folder; by default `path`. */
  readonly finalPath?: (summary: SnapshotSummary) => string;
  readonly onProgress?: (progress: SnapshotProgress) => void;
  /** Takes a problem that leaves the snapshot whole. */
  readonly warn: (line: string) => void;
};

export type Backup = { readonly path: string; readonly summary: SnapshotSummary };

/** Writes a snapshot. The file gets its name only when it is complete and on disk. */
export async function takeBackup(request: BackupRequest): Promise<Backup> {
  const { withPage, hasFiles, encrypter, warn } = request;
  const partial = `${request.path}.${randomBytes(4).toString('hex')}.partial`;
  const writing = <T>(work: () => Promise<T>): Promise<T> =>
    onDisk('Cannot write the snapshot', work);
  // Before the network is disturbed, and for its owner only: it has all data of the network.
  const file = await writing(() => open(partial, 'wx', 0o600));
  try {
    return await withPage(async call => {
      await call('beginBackup', hasFiles);
      const { bytes, summary: summaryOf } = bytesOf(call, request.onProgress);
      const stored = encrypter ? await encrypter.encrypt(bytes) : bytes;
      try {
        await writing(() => writeFile(file, stored));
      } finally {
        await call('endBackup').catch(() => {}); // It would only repeat why the backup has failed.
      }
      const summary = summaryOf();
      const path = request.finalPath?.(summary) ?? request.path;
      await writing(async () => {
        await file.sync();
        await file.close();
        await rename(partial, path);
      });
      await call('noteBackup', summary.takenAtMs).catch((error: unknown) => {
        warn(`The time of the backup could not be recorded in the network: ${messageOf(error)}`);
      });
      return { path, summary };
    });
  } finally {
    await file.close();
    await rm(partial, { force: true });
  }
}

/** `summary` may be called when `bytes` has ended. */
function bytesOf(
  call: CallTool,
  onProgress: BackupRequest['onProgress'],
): { readonly bytes: ReadableStream<Uint8Array>; readonly summary: () => SnapshotSummary } {
  let summary: SnapshotSummary | null = null;
  const bytes = new ReadableStream<Uint8Array>({
    async pull(stream) {
      const part = await call('readBackup');
      if ('summary' in part) {
        summary = part.summary;
        return stream.close();
      }
      if (part.progress) onProgress?.(part.progress);
      stream.enqueue(Buffer.from(part.base64, 'base64'));
    },
  });
  return {
    bytes,
    summary() {
      assert(summary !== null, 'a backup ends with its summary');
      return summary;
    },
  };
}
