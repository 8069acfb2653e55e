import { rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { BlobFolder } from './blob-folder.ts';
import {
  blobFolderOf,
  codeOf,
  generationOf,
  labelOf,
  listVault,
  markerOf,
  syncFolder,
  unlessMissing,
  type Listing,
  type SegmentName,
} from './files.ts';
import type { Entry, Ledger } from './ledger.ts';
import { recordUsage, sum } from './limits.ts';
import type { FolderLock } from './lock.ts';
import { checkFormat } from './storage.ts';

/** What the vaults of one folder share. */
export type Disk = {
  readonly ledger: Ledger;
  readonly lock: FolderLock;
  readonly onError: (error: unknown) => void;
};

/** The label and the generations in one vault's folder, and its entry in the ledger. Calls must not overlap, except `blobsOf`. */
export class VaultFolder {
  readonly path: string;
  /** The last segment of the log, and the format, as last listed. */
  tail: SegmentName | undefined;
  format = 1;

  readonly #disk: Disk;
  readonly #blobs = new Map<number, BlobFolder>();

  constructor(path: string, disk: Disk) {
    this.path = path;
    this.#disk = disk;
  }

  blobsOf(generation: number): BlobFolder {
    const path = join(this.path, blobFolderOf(generation));
    const blobs = this.#blobs.get(generation) ?? new BlobFolder(path, this.#disk.lock);
    this.#blobs.set(generation, blobs);
    return blobs;
  }

  /** Updates the ledger. With `isQuick`, blobs do not count. */
  async list({ isQuick = false } = {}): Promise<Listing> {
    const listing = await listVault(this.path);
    const { files, network, format, segments, staged, sizes } = listing;
    const usages = sizes.map(size => recordUsage(size, true));
    for (const file of isQuick ? [] : files) {
      const generation = generationOf(file);
      if (file === blobFolderOf(generation)) usages.push(await this.blobsOf(generation).measure());
    }
    this.tail = segments.at(-1);
    this.format = this.tail ? format : 1;
    let state: Entry['state'] | null = staged.length > 0 ? 'new' : null;
    if (this.tail) state = this.tail.isEnd ? 'ended' : 'used';
    this.#disk.ledger.enter(this.path, state && { network, state, ...sum(usages) });
    checkFormat(format);
    return listing;
  }

  /** The new label is durable before the former one goes. Of two labels the higher one counts. */
  async label({ files }: Listing, format: number, network: string): Promise<void> {
    const label = labelOf(format, network);
    if (!files.includes(label)) await this.#disk.lock.create(join(this.path, label), '');
    await this.#remove(files.filter(file => file.startsWith('format-') && file !== label));
  }

  async isStaged(generation: number): Promise<boolean> {
    return (await unlessMissing(stat(join(this.path, markerOf(generation))))) !== null;
  }

  stage(generation: number): Promise<void> {
    return this.#disk.lock.create(join(this.path, markerOf(generation)), '');
  }

  commit(generation: number): Promise<void> {
    return this.#remove([markerOf(generation)]);
  }

  /** No change of the generation's blobs may begin from now on. */
  async removeGeneration({ files }: Listing, generation: number): Promise<void> {
    await this.#blobs.get(generation)?.idle;
    const blobs = blobFolderOf(generation); // A blob may have created it since the listing.
    await unlessMissing(this.#remove([blobs]));
    await this.#remove(files.filter(file => file !== blobs && generationOf(file) === generation));
    this.#blobs.delete(generation);
  }

  /** Removes a staged generation, its marker last. A vault that never had a log leaves nothing behind. */
  async abandon(listing: Listing, generation: number): Promise<void> {
    await this.removeGeneration(listing, generation);
    await this.#remove([markerOf(generation)]);
    if (listing.segments.length > 0 || listing.staged.length > 1) return;
    await this.#remove(listing.files.filter(file => file.startsWith('format-')));
    await rmdir(this.path).catch((error: unknown) => {
      if (codeOf(error) !== 'ENOTEMPTY') throw error; // The operator's own files stay.
    });
  }

  async #remove(files: readonly string[]): Promise<void> {
    for (const file of files) await this.#disk.lock.remove(join(this.path, file));
    if (files.length > 0) await syncFolder(this.path);
  }
}
