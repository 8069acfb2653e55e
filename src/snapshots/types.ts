import type { Value } from '../core/kernel/value.ts';

/** The bytes of a snapshot in order: a web stream, or a stream of Node. */
export type SnapshotChunks = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

/** A snapshot file. Some calls read it several times, so a stream is given as a function that opens it anew. */
export type SnapshotSource = Blob | Uint8Array | (() => SnapshotChunks | Promise<SnapshotChunks>);

/** What the start of a snapshot says. */
export interface SnapshotHeader {
  /** The name of the network, as given to `join`. */
  readonly network: string;
  /** Equal for networks with the same name and secret. */
  readonly networkId: string;
  /** The id of the lineage, as in `ring.lineage`. */
  readonly lineage: string;
  /** The instant of the snapshot, in milliseconds since the epoch. */
  readonly takenAtMs: number;
  /** The release of tabring that has written it. */
  readonly release: string;
  readonly replicationDegree: number;
  readonly slotCount: number;
  /** False if the backup has left out the pinned files on purpose. */
  readonly hasFiles: boolean;
  /** Only in a snapshot of a continuation: the ids of the lineages that it continues, whose latest writes it may lack. */
  readonly continues?: readonly string[];
  /** Only after a restore or a continuation for good: the id of the lineage with which the network's history began. */
  readonly root?: string;
}

/** A pinned file that the backup could not read. */
export interface MissingFile {
  readonly id: string;
  /** The code of the error, such as `away` or `lost`; `no-space` if the file did not fit into `bytesMax`. */
  readonly code: string;
}

/** What a whole snapshot contains. */
export interface SnapshotSummary extends SnapshotHeader {
  /** The number of stored values, including index entries and the records of services. */
  readonly itemCount: number;
  /** The number of whole files. Unguarded files of up to 2 KiB are items, and do not count here. */
  readonly fileCount: number;
  readonly missingFiles: readonly MissingFile[];
  /** Only in a snapshot of a continuation: the share of the slots, from 0 to 1, of which it had no copy. */
  readonly lackingShare?: number;
  /** The size of the snapshot. */
  readonly bytes: number;
}

/** How far a call has come. */
export interface SnapshotProgress {
  /** `checking`: the file is verified. `items`, `files`: these are copied. */
  readonly phase: 'checking' | 'items' | 'files';
  /** The completed share of the phase, from 0 to 1. Null while a stream of unknown length is verified. */
  readonly share: number | null;
  /** The bytes of the snapshot that this pass has written or read. */
  readonly bytes: number;
}

/** Options of every call that goes through a whole snapshot. */
export interface SnapshotOptions {
  /** Cancels the call, which then rejects with `aborted`. */
  readonly signal?: AbortSignal | undefined;
  /** Called after each block, of about 256 KiB. */
  readonly onProgress?: ((progress: SnapshotProgress) => void) | undefined;
}

/** One value of a snapshot. */
export type SnapshotEntry =
  /** A value of `ring.put`. */
  | { readonly type: 'key'; readonly key: string; readonly value: Value }
  /** A row of a collection, as it is stored: without the defaults and upgrades of the page's schema. */
  | {
      readonly type: 'row';
      readonly collection: string;
      readonly row: { readonly [field: string]: Value };
    }
  /** A value of a partition. Objects, queues and pins are of this kind. A name above 32 bytes is `*` and its hash. */
  | {
      readonly type: 'partition';
      readonly partition: string;
      readonly sortKey: string;
      readonly value: Value;
    }
  /** An element of a set. A name above 900 bytes is `~`, its hash, and its beginning. */
  | { readonly type: 'set'; readonly set: string; readonly value: Value };
