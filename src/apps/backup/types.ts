/** A file or a folder to be saved. */
export interface BackupItem {
  /** Relative, with `/` between names. It is restored exactly as given. */
  readonly path: string;
  /** A `Blob`, or any object with its `stream` method. A folder has none. */
  readonly data?: { stream(): ReadableStream<Uint8Array> } | undefined;
  /** In milliseconds since the epoch. */
  readonly modifiedAt?: number | undefined;
}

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
}

/** How far a `save` is: first it reads and encrypts, then it waits until other browsers keep the packs. */
export type SaveProgress =
  | { readonly phase: 'reading'; readonly fileCount: number; readonly bytes: number }
  | { readonly phase: 'keeping'; readonly keptCount: number; readonly packCount: number };

/** Options of `Backup.save`. */
export interface SaveOptions {
  /** A name for the folder, up to 255 characters. It is encrypted too. Default `''`. */
  readonly label?: string;
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: SaveProgress) => void;
}

/** Options of `Backup.restore`. */
export interface RestoreOptions {
  /** Restores only this file, or this folder with its contents. */
  readonly path?: string;
  readonly signal?: AbortSignal;
  /** Waits for absent keepers until `signal` fires, instead of rejecting with `away`. */
  readonly wait?: boolean;
}
