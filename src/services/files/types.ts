import type { Closable, Closing, PeerId, Tabring, Transaction } from '../../index.ts';
import type { WaitOptions } from '../../kit/waiting.ts';

/** The SHA-256 hash of a file's manifest, as 64 lower-case hexadecimal digits. Equal contents have equal ids. */
export type FileId = string;

/** What `add` accepts. A string is stored as UTF-8. */
export type FileData = Blob | ReadableStream<Uint8Array> | ArrayBuffer | ArrayBufferView | string;

/** A holder's question to a reader that wants a file. */
export interface Challenge {
  readonly id: FileId;
  /** The peer that wants the file. */
  readonly reader: PeerId;
  /** The peer that has the file. */
  readonly holder: PeerId;
  /** Random text that the holder has made for this one request. */
  readonly nonce: string;
}

/** A challenge with the reader's answer. */
export interface AccessRequest extends Challenge {
  /** The result of the reader's `prove`, or null if it has none. */
  readonly proof: string | null;
}

/** The options of `openFiles` that do not concern the disk. */
export interface SharingOptions {
  /** Bytes of this browser's disk that are offered for other browsers' files. Default 1e9. */
  readonly space?: number;
  /** The number of browsers that should keep each file added here. Default 3. */
  readonly copies?: number;
  /** Sets the upload budget of the tab, as `ring.configure({ uploadKbps })` does. */
  readonly uploadKbps?: number;
  /** Decides whether this tab gives a file to a peer. It is asked again every minute of a transfer. */
  readonly authorize?: (request: AccessRequest) => boolean | Promise<boolean>;
  /** Answers the challenge of a holder that has `authorize`, with at most 32,768 characters. */
  readonly prove?: (challenge: Challenge) => string | null | Promise<string | null>;
  /** Gets the background errors, such as an exception of `authorize`. */
  readonly onError?: (error: unknown) => void;
}

/** Options of `Files.add`. */
export interface AddOptions extends WaitOptions {
  /** Called with the number of bytes stored so far. */
  readonly onProgress?: (bytes: number) => void;
  /** Overrides the `copies` of `openFiles` for this file. */
  readonly copies?: number;
  /** This browser does not count as a keeper, so all copies go to other disks. */
  readonly elsewhere?: boolean;
  /** Keeps the file only for 24 hours, with a pin of this name. `unpin` ends that early, and `pin` makes it last. */
  readonly pin?: string;
  /** Stores the file as cache only: it has no record, pin or keeper, and readers must pass `holders`. */
  readonly cache?: boolean;
}

/** The result of `Files.add`. */
export interface AddedFile {
  readonly id: FileId;
  /** In bytes. */
  readonly size: number;
}

/** Options of every call that may fetch from other browsers. */
export interface FetchOptions extends WaitOptions {
  /** Waits for an absent holder until `signal` or `timeoutMs` ends the call, instead of rejecting with `away`. */
  readonly wait?: boolean;
  /** Peers that have the file. They are asked instead of the keepers, and the file needs no record. */
  readonly holders?: readonly PeerId[];
}

/** Options of `Files.read`. */
export interface ReadOptions extends FetchOptions {
  /** The offset of the first byte. Default 0. */
  readonly from?: number;
  /** The offset after the last byte. Default, and at most, the file's size. */
  readonly to?: number;
}

/** Options of `Files.blob`. */
export interface BlobOptions extends ReadOptions {
  /** The media type of the `Blob`. */
  readonly type?: string;
}

/** Options of `Files.url`. */
export interface UrlOptions {
  /** The `Content-Type` of the response. Default `application/octet-stream`. */
  readonly type?: string;
  /** Makes the response a download with this file name. */
  readonly download?: string;
}

/**
 * How safe a file is.
 * - `local`: only this browser's disk has it.
 * - `at-risk`: it can be read, but fewer than `copies` of its keepers are present.
 * - `kept`: at least `copies` of its keepers are present, counting this browser; or the vault has it.
 * - `away`: no browser that has it is present.
 * - `lost`: all of its keepers' disks are lost.
 */
export type FileState = 'local' | 'at-risk' | 'kept' | 'away' | 'lost';

/** A disk that keeps a file. */
export interface Keeper {
  /** The disk's id. */
  readonly disk: string;
  readonly isPresent: boolean;
  /** When the disk was last seen, in milliseconds since the epoch. */
  readonly seenAt: number;
}

/** The result of `Files.status`. */
export interface FileStatus {
  readonly state: FileState;
  /** In bytes. */
  readonly size: number;
  /** The number of keepers that the file should have. */
  readonly copies: number;
  readonly keepers: readonly Keeper[];
}

/** Options of `Files.kept`. */
export interface KeptOptions extends WaitOptions {
  /** Called with the first status, and with each change. */
  readonly onProgress?: (status: FileStatus) => void;
}

/** Options of `pin`. */
export interface PinOptions {
  /** The pin ends after 24 hours, like the `pin` of `add`. A lasting pin of the same name stays. */
  readonly temporary?: boolean;
}

/** Pins within a transaction. A file is kept while it has a pin. */
export interface Pins {
  /** Adds a pin of this name. A lasting one takes the file over from its plain `add`. Rejects with `not-found` or `gone`. */
  pin(id: FileId, name: string, options?: PinOptions): Promise<void>;
  /** Removes the pin of this name, if there is one. */
  unpin(id: FileId, name: string): Promise<void>;
}

/** Counters of one tab since `openFiles`. */
export interface FilesMetrics {
  /** Bytes of pieces sent to other peers. */
  readonly bytesOut: number;
  /** Bytes of pieces received, including those that came twice or were wrong. */
  readonly bytesIn: number;
  /** Pieces from peers that failed their hash. */
  readonly badPieces: number;
  /** Pieces on the own disk that failed their hash. */
  readonly damagedPieces: number;
  /** The number of open pipes. */
  readonly pipes: number;
}

/** The files of a network, as one tab sees them. */
export interface Files extends Closable {
  readonly ring: Tabring;
  /** The id of this browser's disk. */
  readonly diskId: string;
  /** Bytes that this browser offers to others; 0 if it has no lasting disk. */
  readonly space: number;
  /** The default number of copies. */
  readonly copies: number;

  /**
   * Stores a file on this browser's disk. Other tabs can read it from then on. It is kept until it is freed, or has been
   * pinned or attached and then released.
   */
  add(data: FileData, options?: AddOptions): Promise<AddedFile>;
  /** Streams checked bytes of a file. It fetches only a little ahead of its reader, and stops when it is cancelled. */
  read(id: FileId, options?: ReadOptions): ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Reads a file, or a range of it, into a `Blob`. */
  blob(id: FileId, options?: BlobOptions): Promise<Blob>;
  /** Fetches a whole file into this browser's cache, in the order that is best for all of its readers. */
  prefetch(id: FileId, options?: FetchOptions): Promise<void>;
  /** The size of a file in bytes. */
  size(id: FileId, options?: FetchOptions): Promise<number>;
  /** Whether this browser's disk has the whole file. */
  has(id: FileId): Promise<boolean>;
  /** A URL for `<video>`, `<img>` or a link, which the service worker answers. */
  url(id: FileId, options?: UrlOptions): string;
  /** Says how safe a file is. Rejects with `not-found` or `gone`. */
  status(id: FileId, options?: WaitOptions): Promise<FileStatus>;
  /** Resolves when the file's state is `kept`. */
  kept(id: FileId, options?: KeptOptions): Promise<void>;
  /** Changes pins as a part of this transaction. */
  in(tx: Transaction): Pins;
  /** Adds a pin in a transaction of its own. */
  pin(id: FileId, name: string, options?: PinOptions & WaitOptions): Promise<void>;
  /** Removes a pin in a transaction of its own. */
  unpin(id: FileId, name: string, options?: WaitOptions): Promise<void>;
  /**
   * Gives the files up. Those without a pin are deleted now, or about two days after a recent `add`. The others stay until
   * their last pin ends.
   */
  free(ids: readonly FileId[], options?: WaitOptions): Promise<void>;
  /** Lists the files that no pin or attachment names, except those added in about the last day. */
  unpinned(options?: WaitOptions): Promise<AddedFile[]>;
  metrics(): FilesMetrics;
  /** Ends this handle's calls with `closed`. The last handle of a ring also stops serving. The files stay on the disk. */
  close(): Closing;
}
