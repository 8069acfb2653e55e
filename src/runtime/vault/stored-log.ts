/*
 * What the server needs of a storage. All calls reject with a `VaultRefusal`. Calls about blobs may overlap with any
 * call, so that a transfer does not delay a write. The other calls never overlap.
 */

export type AppendOptions = { readonly beginsSegment: boolean; readonly isDurable: boolean };

/** Records that are numbered from 1, and the blobs beside them. A blob never changes, and ends with its generation. */
export interface Generation {
  /** The numbers of the first and the last record. Without a record they are 1 and 0. */
  readonly first: number;
  readonly last: number;
  /** The records from this number on, up to the one that reaches `READ_BYTES`. */
  read(from: number): Promise<Uint8Array[]>;
  /** With `isDurable`, it resolves when this record and all before it survive a loss of power. */
  append(record: Uint8Array, options: AppendOptions): Promise<void>;
  /** Removes the segments that end before this number, the oldest first. */
  trim(first: number): Promise<void>;
  /** Resolves when the blob survives a loss of power. A blob of this name that exists already stays as it is. */
  putBlob(name: string, bytes: Uint8Array): Promise<void>;
  /** Null if there is no such blob. */
  getBlob(name: string): Promise<Uint8Array | null>;
  /** The names of all blobs, in any order. */
  listBlobs(): Promise<string[]>;
  /** Ignores the names of blobs that do not exist. */
  deleteBlobs(names: readonly string[]): Promise<void>;
}

/** One vault on the server. As a `Generation` it is the current one, whose numbers are known after `open`. */
export interface StoredLog extends Generation {
  /** Whether there is a log, even a damaged or an ended one. Known before `open`. */
  readonly exists: boolean;
  /** The format that a runner must know. Known before `open`, and 1 without a log. */
  readonly format: number;
  /** Why no log can be created now; null if one can, or if one exists. */
  readonly noRoom: string | null;
  /** The size of data up to which the runner accepts more. It is 0 while the server is full. */
  readonly dataBytesMax: number;
  /**
   * Called first by each runner. It takes the vault from any other process, and durably raises the format of an existing
   * log to the runner's. It drops a torn tail, and rejects with `damaged` for any other fault in the records. It removes
   * a staged generation, unless this object has begun it.
   */
  open(format: number): Promise<void>;
  /** Asks the storage whether this process still has the vault, as it last left it. Rejects if not. May overlap too. */
  confirm(): Promise<void>;
  /**
   * Begins a new generation with this record, atomically and durably. The former one is set aside, or with `isEnd`
   * deleted. The format never falls.
   */
  replace(
    record: Uint8Array,
    options: { readonly isEnd: boolean; readonly format: number },
  ): Promise<void>;
  /** Begins an empty generation of the latest format, which counts only after `commit`. Rejects with `full` for `noRoom`. */
  stage(): Promise<Generation>;
  /** Makes the staged generation the current one, atomically and durably, and sets the former one aside. */
  commit(): Promise<void>;
  /** Removes the staged generation, if there is one. */
  abandon(): Promise<void>;
}
