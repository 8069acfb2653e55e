/* What published views need in order to name and to read attachments. Not part of the package's API. */

import type { Environment, Tabring, VaultFiles } from '../../../index.ts';
import { PIECE_BYTES } from '../disk/disk.ts';
import type { RingPort } from '../keeping/port.ts';
import { isInline } from '../keeping/record.ts';
import { GUARDED, partitionOf, readBytes, readVaultRows } from '../keeping/rows.ts';
import {
  hashOf,
  idOf,
  isHashOfPiece,
  parseManifest,
  smallManifest,
  type Bytes,
} from '../manifest.ts';
import { SealedFile } from '../vault/sealed-file.ts';

type File = { readonly id: string; readonly size: number };

/** The bytes of a tiny file, or the keys of a file's pieces in the vault. A merge can leave several keys. */
export type FileSource = Uint8Array | readonly string[];

/** Null while the file has no key, and for a file that a guard keeps out of the vault. */
export async function sourceOf(ring: Tabring, file: File): Promise<FileSource | null> {
  const reads: Pick<RingPort, 'get' | 'range'> = {
    get: (partition, sortKey) => ring.partition(partition).get(sortKey),
    range: (partition, range) => ring.partition(partition).range(range),
  };
  if (isInline(file)) return readBytes(reads as RingPort, file.id);

  const rows = await readVaultRows(reads as RingPort, file.id);
  const keys = rows.map(({ key }) => key).filter(key => key !== GUARDED);
  return keys.length > 0 ? keys : null;
}

/** Calls back at once, and when a file whose id begins with this digit gets a key. Returns an unsubscribe function. */
export function observeKeys(ring: Tabring, digit: string, listener: () => void): () => void {
  return ring.partition(partitionOf(digit)).observe({ from: 'v/', to: 'v0' }, listener);
}

export interface PublishedRead {
  readonly environment: Environment;
  readonly from: number;
  readonly to: number;
  /** Null if the server has no piece of this name. */
  readonly get: (name: string) => Promise<Uint8Array | null>;
}

/**
 * Reads a range of a file. Null if a piece is missing or wrong. Every reader has the file's key, so only the file's id
 * proves the content.
 */
export async function readPublished(
  file: File,
  source: FileSource,
  read: PublishedRead,
): Promise<Blob | null> {
  const { environment, from, to } = read;
  if (source instanceof Uint8Array) {
    const id = await idOf(await smallManifest(source as Bytes, environment), environment);
    return id === file.id ? new Blob([source.slice(from, to)]) : null;
  }

  for (const key of source) {
    const sealed = new SealedFile(file.id, { key, size: file.size }, environment);
    const blob = await readSealed(file, sealed, read);
    if (blob) return blob;
  }
  return null;
}

async function readSealed(
  file: File,
  sealed: SealedFile,
  { environment, from, to, get }: PublishedRead,
): Promise<Blob | null> {
  const space = { get } as VaultFiles;
  const manifestBytes: number[] = [];
  for (let index = sealed.pieceCount; index < sealed.blobCount; index++) {
    const part = await sealed.get(space, index);
    if (!part) return null;
    for (const byte of part) manifestBytes.push(byte);
  }
  const manifest = parseManifest(Uint8Array.from(manifestBytes));
  if (!manifest || (await idOf(manifest, environment)) !== file.id) return null;

  const parts: Bytes[] = [];
  for (let index = Math.floor(from / PIECE_BYTES); index * PIECE_BYTES < to; index++) {
    const piece = await sealed.get(space, index);
    if (!piece || !isHashOfPiece(manifest, index, await hashOf(piece, environment))) return null;

    const start = index * PIECE_BYTES;
    parts.push(piece.subarray(Math.max(0, from - start), to - start));
  }
  return new Blob(parts);
}
