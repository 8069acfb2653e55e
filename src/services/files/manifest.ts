import { sha256 } from '@noble/hashes/sha2.js';
import type { Environment } from '../../index.ts';
import { toHex } from '../../kit/bytes.ts';
import { PIECE_BYTES, pieceCountOf } from './disk/disk.ts';
import type { FileId } from './types.ts';

export type Bytes = Uint8Array<ArrayBuffer>;

export const FILE_BYTES_MAX = 8 * 2 ** 30;
export const PIECE_COUNT_MAX = FILE_BYTES_MAX / PIECE_BYTES;
export const HASH_BYTES = 32;

/** A manifest is the file's size as a big-endian 64-bit number, followed by the SHA-256 hash of each piece. */
const SIZE_BYTES = 8;
export const MANIFEST_BYTES_MAX = SIZE_BYTES + PIECE_COUNT_MAX * HASH_BYTES;

export function manifestBytesOf(pieceCount: number): number {
  return SIZE_BYTES + pieceCount * HASH_BYTES;
}

export const ID_PATTERN = /^[0-9a-f]{64}$/;

/** The size of a file and the hashes of its pieces. */
export interface Manifest {
  readonly size: number;
  readonly pieceCount: number;
  /** The encoded form, whose hash is the file's id. */
  readonly bytes: Bytes;
}

/** The SHA-256 hash of the bytes. Pages on plain HTTP have no WebCrypto, and use a slower implementation. */
export async function hashOf(bytes: Bytes, environment: Environment): Promise<Bytes> {
  if (!('subtle' in crypto)) return new Uint8Array(sha256(bytes));
  return new Uint8Array(await environment.external(crypto.subtle.digest('SHA-256', bytes)));
}

export function createManifest(size: number, hashes: readonly Uint8Array[]): Manifest {
  const bytes = new Uint8Array(SIZE_BYTES + hashes.length * HASH_BYTES);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(size));
  hashes.forEach((hash, index) => bytes.set(hash, SIZE_BYTES + index * HASH_BYTES));
  return { size, pieceCount: hashes.length, bytes };
}

/** The manifest of a file that has at most one piece. */
export async function smallManifest(content: Bytes, environment: Environment): Promise<Manifest> {
  const hashes = content.length > 0 ? [await hashOf(content, environment)] : [];
  return createManifest(content.length, hashes);
}

/** Returns null unless the bytes are a well-formed manifest. */
export function parseManifest(bytes: Bytes): Manifest | null {
  if (bytes.length < SIZE_BYTES) return null;
  const size = Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0));
  const pieceCount = pieceCountOf(size);
  const isValid = size <= FILE_BYTES_MAX && bytes.length === SIZE_BYTES + pieceCount * HASH_BYTES;
  return isValid ? { size, pieceCount, bytes } : null;
}

export async function idOf({ bytes }: Manifest, environment: Environment): Promise<FileId> {
  return toHex(await hashOf(bytes, environment));
}

/** Whether this is the hash that the manifest lists for the piece. */
export function isHashOfPiece(manifest: Manifest, index: number, hash: Uint8Array): boolean {
  const offset = SIZE_BYTES + index * HASH_BYTES;
  return hash.every((byte, i) => byte === manifest.bytes[offset + i]);
}
