import type { Value } from '../../../index.ts';

/** The size of every piece of a file but the last. */
export const PIECE_BYTES = 256 * 1024;

/** The id of a disk has 128 random bits. */
export const DISK_ID_BYTES = 16;

/** A `cache` file may be evicted to make room. A `kept` file stays until it is removed. */
export type Retention = 'cache' | 'kept';

/** The state of one file on a disk. A change replaces the object. */
export interface DiskFile {
  readonly id: string;
  readonly size: number;
  readonly retention: Retention;
  /** Bit `index & 7` of byte `index >> 3` is set if the piece is stored. See `hasPiece`. */
  readonly bitmap: Uint8Array;
  /** The number of pieces that are not stored. The file is complete at 0. */
  readonly missing: number;
  /** When the file was created or last used, in milliseconds since the epoch. */
  readonly usedAtMs: number;
}

/** What a disk must know of a file before it stores pieces. */
export interface NewFile {
  readonly id: string;
  readonly size: number;
  /** Stored with the file and not interpreted. */
  readonly manifest: Uint8Array;
  readonly retention: Retention;
}

/** A file that is written before its id is known. If its tab dies, its pieces are removed. */
export interface Draft {
  /** Stores the next piece. Only the last one may be shorter than `PIECE_BYTES`. Await each call. */
  append(piece: Uint8Array): Promise<void>;
  /** Flushes the pieces and enters them as a complete file. An existing file of that id stays `kept` if it was. */
  commit(file: Omit<NewFile, 'size'>): Promise<void>;
  /** Removes the pieces. Does nothing after `commit`. */
  abort(): Promise<void>;
}

/** The space of a disk, in bytes. */
export interface DiskUsage {
  readonly keptBytes: number;
  readonly cacheBytes: number;
  /** What further `kept` files may take. It includes the cache, which would be evicted. */
  readonly availableBytes: number;
}

/**
 * One tab's access to the pieces that its browser profile stores. All tabs of the profile read and write the same
 * disk, and see each other's changes a moment later. A disk checks no hashes.
 *
 * 1. A piece's bit is set only after its bytes have been flushed.
 * 2. Only `remove` and `discard` take anything from a `kept` file.
 * 3. A call that rejects with `no-space` has changed no `kept` file.
 *
 * Calls reject with a `FilesError`.
 */
export interface Disk {
  /** Random, and the same in all tabs of the profile. A disk that was wiped has a new id. */
  readonly id: string;
  /** False if the content is lost with the tab. Such a disk must not count as a copy. */
  readonly isDurable: boolean;
  /** Fires after `close`, and when the disk was wiped or forgotten. Calls then reject with `closed`. */
  readonly signal: AbortSignal;

  /** The state of a file; undefined if the disk does not have it. */
  file(id: string): DiskFile | undefined;
  /** The states of all files. */
  files(): DiskFile[];
  /** Calls the listener after any tab has created, changed or removed a file. Returns an unsubscribe function. */
  watch(listener: (id: string) => void): () => void;

  /**
   * Reserves room for a file without pieces, and evicts cache if necessary. An existing file keeps its pieces and
   * gets the new manifest, and its retention is only raised. Rejects with `no-space`.
   */
  create(file: NewFile): Promise<void>;
  /** Begins a file whose id is not known yet. If the size is given, `no-space` is reported at once. */
  draft(size?: number): Promise<Draft>;
  /** The manifest of a file; null if the disk does not have the file. */
  manifest(id: string): Promise<Uint8Array<ArrayBuffer> | null>;
  /**
   * Stores a copy of a piece, and resolves when its bit is set. Concurrent writes share one flush. Rejects with
   * `not-found` if the file was not created or has been removed.
   */
  write(id: string, index: number, piece: Uint8Array): Promise<void>;
  /** A copy of a piece; null if it is not stored. A damaged piece can have any content or length. */
  read(id: string, index: number): Promise<Uint8Array<ArrayBuffer> | null>;
  /** Clears the bit of a damaged piece. */
  discard(id: string, index: number): Promise<void>;
  /** Changes the retention of a file. Rejects with `not-found`, or with `no-space` for `kept`. */
  retain(id: string, retention: Retention): Promise<void>;
  /** Removes a file, if the disk has it. */
  remove(id: string): Promise<void>;
  /** Marks a file as recently used, and protects it from eviction until the returned function is called. */
  use(id: string): () => void;
  /** Measures the space. */
  usage(): Promise<DiskUsage>;

  /** The value of the last `writeNote` in any tab; undefined at first. It is lost with the disk. */
  readNote(): Promise<unknown>;
  /** Stores one small value. */
  writeNote(value: Value): Promise<void>;
  /**
   * Runs `work` while no tab runs other work of this name. If the name is a file's id, its state is current.
   *
   * It does not wait for a suspended tab. Neither tab's work can then remove that file, or turn it into cache.
   * `isAdvisory` says that the name is no file's id, and that the lock only saves work.
   */
  exclusive<T>(
    name: string,
    work: () => Promise<T>,
    options?: { readonly isAdvisory?: boolean },
  ): Promise<T>;
  /**
   * Applies to serve the disk to the network. One tab at a time is called. It serves until `signal` fires, which
   * happens when it closes the disk or calls the returned function. Then, or if it dies, the next tab is called.
   * A visible tab takes over from a suspended one, whose `signal` fires when it wakes up. That tab applies again.
   */
  serve(start: (signal: AbortSignal) => void): () => void;
  /** Ends this tab's access. The content stays. */
  close(): void;
  /** After `close`: resolves when other tabs can take the locks. A disk that releases them at once needs none. */
  released?(): Promise<void>;
}

/** The number of pieces of a file of this size. An empty file has none. */
export function pieceCountOf(size: number): number {
  return Math.ceil(size / PIECE_BYTES);
}

/** The length of a piece of a file of this size. */
export function pieceBytesOf(size: number, index: number): number {
  return Math.min(PIECE_BYTES, size - index * PIECE_BYTES);
}

/** Whether the piece is stored. */
export function hasPiece(file: Pick<DiskFile, 'bitmap'> | undefined, index: number): boolean {
  return ((file?.bitmap[index >> 3] ?? 0) & (1 << (index & 7))) !== 0;
}
