import type { StoreCallOptions } from '../../services/collections/index.ts';
import type { FileId } from '../../services/files/index.ts';

/** One version of a file. */
export interface Version {
  /** An opaque string that no other write has. */
  readonly version: string;
  /** The content's id in `tabring/files`. */
  readonly file: FileId;
  /** In bytes. */
  readonly size: number;
  /** In milliseconds since the epoch. */
  readonly modifiedAt: number;
}

interface Named {
  /** Stays the same when the entry is moved. */
  readonly id: string;
  readonly name: string;
  /** From the root, without a leading slash. */
  readonly path: string;
}

/** A file with its current version. */
export interface FileEntry extends Named, Version {
  readonly kind: 'file';
}

/** A folder. */
export interface FolderEntry extends Named {
  readonly kind: 'folder';
}

/** A file or a folder. */
export type Entry = FileEntry | FolderEntry;

/** An entry in the trash. Its `path` is where it was. */
export type TrashEntry = Entry & {
  /** In milliseconds since the epoch. */
  readonly removedAt: number;
};

/** A file or a folder outside a drive. */
export interface FolderItem {
  /** Relative, with `/` between names. */
  readonly path: string;
  /** A `Blob`, or any object with its `stream` method. A folder has none. */
  readonly data?: { stream(): ReadableStream<Uint8Array> } | undefined;
  /** In milliseconds since the epoch. */
  readonly modifiedAt?: number | undefined;
}

/** The contents of a folder at all depths. Only empty folders need an item of their own. */
export type Folder = Iterable<FolderItem> | AsyncIterable<FolderItem>;

/** Options of `drive`. */
export interface DriveOptions {
  /** Gets the background errors, and those of observers without an `onError` of their own. */
  readonly onError?: (error: unknown) => void;
}

/** Options of `Drive.write`. */
export interface WriteOptions extends StoreCallOptions {
  /** Rejects with `changed` unless the file has this version. Null means that it must not exist. */
  readonly ifVersion?: string | null;
  /** Instead of rejecting with `changed` or `not-a-file`, writes to a free name such as `a (2).txt`. */
  readonly keepBoth?: boolean;
  /** In milliseconds since the epoch. Default: now. */
  readonly modifiedAt?: number | undefined;
  /** Called with the number of bytes stored so far. */
  readonly onProgress?: (bytes: number) => void;
}

/** Options of `Drive.emptyTrash`. */
export interface EmptyTrashOptions extends StoreCallOptions {
  /** Deletes only these entries, such as those that a user has seen. One that was restored and removed again stays. `undefined` is refused. */
  readonly only?: readonly Pick<TrashEntry, 'id' | 'removedAt'>[];
}

/** Options of `Drive.observe`. */
export interface ObserveFolderOptions {
  /** The maximum number of entries, 1 to 1,000. Default 1,000. */
  readonly size?: number;
  /** Starts after the entry of this name: pass the last name of the previous page. */
  readonly after?: string | undefined;
  /** Called when a read fails. The read is retried. Default: the drive's `onError`. */
  readonly onError?: (error: unknown) => void;
}

/** Gets a folder's entries, or null while the path is not a folder. */
export type FolderObserver = (
  entries: readonly Entry[] | null,
  more: { readonly hasMore: boolean },
) => void;
