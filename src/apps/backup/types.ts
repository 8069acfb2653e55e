import type { ItemFailure } from '../../kit/item-failures.ts';
import type { WaitOptions } from '../../kit/waiting.ts';
import type { FolderItem } from '../drive/index.ts';

/** A file or a folder to be saved. Its path is restored exactly as given. */
export interface BackupItem extends FolderItem {}

/** What `save` accepts: items, or the `File` objects of an `<input type="file" webkitdirectory>`. */
export type BackupFolder = Iterable<BackupItem | File> | AsyncIterable<BackupItem | File>;

/** A restored file or folder. */
export interface RestoredItem extends BackupItem {
  readonly data?: Blob;
}

/** One saved state of a folder. */
export interface Snapshot {
  readonly id: string;
  readonly label: string;
  /** In milliseconds since the epoch. */
  readonly savedAt: number;
  readonly fileCount: number;
  /** The bytes of all its files. */
  readonly size: number;
  /** The encrypted bytes that its `save` added to the network, for each copy. */
  readonly addedBytes: number;
  /** The number of files that its `save` could not read. `list` names them. */
  readonly skippedCount: number;
}

/** The result of `Backup.save`. */
export interface SavedSnapshot extends Snapshot {
  /** The files that were skipped, because they changed or could not be read. */
  readonly failures: readonly ItemFailure[];
}

/** A path of a snapshot. A `skipped` file could not be read by `save`, and is not restored. */
export interface SnapshotEntry {
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'skipped';
  /** In bytes; 0 unless it is a file. */
  readonly size: number;
  /** In milliseconds since the epoch. */
  readonly modifiedAt?: number;
}

/** How far a `save` is: first it reads and encrypts, then it waits until other browsers keep the packs. */
export type SaveProgress =
  | { readonly phase: 'reading'; readonly fileCount: number; readonly bytes: number }
  | { readonly phase: 'keeping'; readonly keptCount: number; readonly packCount: number };

/** Options of `Backup.save`. */
export interface SaveOptions extends WaitOptions {
  /** A name for the folder, up to 255 characters. It is encrypted too. Default `''`. */
  readonly label?: string;
  readonly onProgress?: (progress: SaveProgress) => void;
}

/** Options of `Backup.restore` and `Backup.list`. `timeoutMs` limits each read of the ring or of a pack. */
export interface RestoreOptions extends WaitOptions {
  /** Only this file, or this folder with its contents. */
  readonly path?: string;
  /** Waits for absent keepers until `signal` or `timeoutMs` ends the call, instead of rejecting with `away`. */
  readonly wait?: boolean;
}
