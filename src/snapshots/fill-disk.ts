import { PAGE_ENVIRONMENT } from '../api/platform/page-platform.ts';
import type { Environment } from '../index.ts';
import { imported } from '../kit/errors.ts';
import { pageLocks } from '../runtime/page-locks.ts';
import { storagePrefixOf } from '../runtime/store/layer-storage.ts';
import type { Disk } from '../services/files/disk/disk.ts';
import { createManifest, hashOf, idOf } from '../services/files/manifest.ts';
import { restoredFiles, type FileCopier } from '../services/files/restored-files.ts';
import { split } from '../services/files/split.ts';
import { reopen } from './block-reader.ts';
import type { FileHead } from './format.ts';
import { readFiles, sourceIn, type StoreFile } from './file-reader.ts';
import type { SnapshotOptions, SnapshotSource, SnapshotSummary } from './types.ts';

/*
 * `restore` has no peer, so it puts the files only on the disk. Their records and pins are among the items. The first
 * tab that opens the files enters the disk in those records, and passes the files on, as any returning keeper does.
 */

/** A snapshot that has been verified. */
interface Verified extends SnapshotOptions {
  readonly source: SnapshotSource;
  readonly snapshot: SnapshotSummary;
}

/** The restored network: the name under which it is stored, and the id of its lineage. */
interface Target {
  readonly network: string;
  readonly lineage: string;
}

/** Puts the files of a snapshot on this browser's disk. Without a lasting one, it leaves that to the files service. */
export async function fillDisk(verified: Verified, { network, lineage }: Target): Promise<void> {
  const storagePrefix = pageLocks() === null ? null : storagePrefixOf(network);
  const disk = await openPageDisk(storagePrefix);
  try {
    if (disk?.isDurable) return await copyFiles(verified, disk, PAGE_ENVIRONMENT);
  } finally {
    disk?.close();
    await disk?.released?.();
  }

  // The call's signal and progress end with the call.
  const { source, snapshot } = verified;
  const copy: FileCopier = (...target) => copyFiles({ source, snapshot }, ...target);
  restoredFiles.set(lineage, copy);
  if (storagePrefix !== null) restoredFiles.set(storagePrefix, copy);
}

/** Null outside a browser. The code of disks is loaded only for a snapshot with files. */
async function openPageDisk(storagePrefix: string | null): Promise<Disk | null> {
  if (globalThis.navigator?.storage === undefined) return null;

  const { openDisk } = await imported(import('../services/files/disk/open-disk.ts'));
  return openDisk({ environment: PAGE_ENVIRONMENT, storagePrefix });
}

/** After a failure, it removes the files that it has added. */
async function copyFiles(verified: Verified, disk: Disk, environment: Environment): Promise<void> {
  const { source, snapshot, signal, onProgress } = verified;
  const formerIds = new Set(disk.files().map(({ id }) => id));
  const addedIds: string[] = [];
  const store: StoreFile = async (head, bytes) => {
    const id = await storeFile(head, bytes, { disk, environment });
    if (!formerIds.has(id)) addedIds.push(id);
    return id;
  };

  const reader = await reopen(sourceIn(environment, source), snapshot, signal);
  try {
    await readFiles(reader, { size: snapshot.bytes, store, onProgress });
  } catch (error) {
    await Promise.allSettled(addedIds.map(id => disk.remove(id))); // The first error says more.
    throw error;
  } finally {
    reader.close();
  }
}

async function storeFile(
  { size }: FileHead,
  bytes: ReadableStream<Uint8Array>,
  { disk, environment }: { readonly disk: Disk; readonly environment: Environment },
): Promise<string> {
  const draft = await disk.draft(size);
  try {
    const hashes: Uint8Array[] = [];
    for await (const piece of split(bytes, environment, disk.signal).pieces) {
      const [hash] = await Promise.all([hashOf(piece, environment), draft.append(piece)]);
      hashes.push(hash);
    }

    const manifest = createManifest(size, hashes);
    const id = await idOf(manifest, environment);
    await draft.commit({ id, manifest: manifest.bytes, retention: 'kept' });
    return id;
  } finally {
    await draft.abort();
  }
}
