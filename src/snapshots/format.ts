import { sha256 } from '@noble/hashes/sha2.js';
import { utf8ToBytes } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { toHex } from '../core/kernel/bytes.ts';
import { ENCODED_BYTES_MAX } from '../core/kernel/codec.ts';
import { count, key, quantity, valueBytes } from '../core/kernel/schema.ts';
import { ringTerms } from '../core/ring/ring-message.ts';
import { fileIdSchema } from '../services/files/keeping/record.ts';
import { parseLineage } from './lineage-id.ts';
import type { SnapshotHeader } from './types.ts';

/* The snapshot file. It is a stored format, which docs/internals/snapshots.md describes: later releases must keep reading it. */

/** Like PNG's signature: programs do not mistake the file for text, and a conversion of line ends is detected. */
export const MAGIC = Uint8Array.of(0x89, ...utf8ToBytes('tabsnap'), 0x0d, 0x0a, 0x1a, 0x0a);

/** The highest byte after the magic. It is raised when a reader of this release could no longer restore a file whole. */
export const FORMAT = 2;

/** A reader of format 1 would restore a continuation's slots without a copy as empty, so it must refuse that file. */
export function formatOf({ continues }: SnapshotHeader): number {
  return continues ? 2 : 1;
}

export const CHECKSUM_BYTES = 4;

/** A block begins with its kind, and the length of its body in four bytes. */
export const HEAD_BYTES = 5;

export const BODY_BYTES_MAX = ENCODED_BYTES_MAX;

/** The writer ends a block of items or of a file's bytes at about this size. */
export const BLOCK_BYTES = 256 * 1024;

/** The kinds of blocks, by their numbers from 1. */
export const KINDS = ['header', 'items', 'file', 'data', 'missing', 'trailer'] as const;

const lineageId = v.pipe(
  v.string(),
  v.check(id => parseLineage(id) !== null),
);

/** The MessagePack bodies. That of `data` is the plain bytes. */
export const BODIES = {
  header: v.object({
    network: v.string(),
    networkId: v.string(),
    lineage: lineageId,
    takenAtMs: quantity,
    release: v.string(),
    replicationDegree: ringTerms.entries.degree,
    slotCount: ringTerms.entries.slotCount,
    hasFiles: v.boolean(),
    continues: v.exactOptional(v.array(lineageId)),
    root: v.exactOptional(lineageId),
  }),
  items: v.array(v.strictTuple([key, valueBytes])),
  file: v.object({ id: fileIdSchema, size: count, copies: count }),
  missing: v.object({ id: fileIdSchema, code: v.string() }),
  trailer: v.object({ itemCount: count, fileCount: count }),
};

type Bodies = { [Kind in keyof typeof BODIES]: v.InferOutput<(typeof BODIES)[Kind]> } & {
  data: Uint8Array;
};

export type Block = {
  [Kind in keyof Bodies]: { readonly kind: Kind; readonly body: Bodies[Kind] };
}[keyof Bodies];

/** A key as the ring stores it, and its encoded value. */
export type StoredItem = Bodies['items'][number];

export type FileHead = Bodies['file'];

/** `network`: the name for the browser and other peers, which in a closed network is derived from the secret. */
export function networkIdOf(network: string): string {
  return toHex(sha256(utf8ToBytes(`tabring snapshot: ${network}`))).slice(0, 32);
}

/** Splits items into blocks of about `BLOCK_BYTES`. */
export function* inBlocks(items: readonly StoredItem[]): Iterable<StoredItem[]> {
  let block: StoredItem[] = [];
  let bytes: number = 0;
  for (const item of items) {
    block.push(item);
    bytes += item[0].length + item[1].length;
    if (bytes < BLOCK_BYTES) continue;
    yield block;
    block = [];
    bytes = 0;
  }
  if (block.length > 0) yield block;
}
