import { hexToBytes, concatBytes } from '@noble/hashes/utils.js';
import type { Environment, VaultFiles } from '../../../index.ts';
import { PIECE_BYTES, pieceBytesOf, pieceCountOf } from '../disk/disk.ts';
import { prefixOf, type VaultRow } from '../keeping/rows.ts';
import { manifestBytesOf, type Bytes } from '../manifest.ts';
import type { FileId } from '../types.ts';

const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Blobs are padded to this unit, so that the exact size does not give a known file away. The server charges one more. */
const UNIT_BYTES = 4_096;

/** A blob's name is the file's prefix and the blob's number, of this many hex digits each. */
export const PREFIX_CHARS = 32;

/** One file as blobs of the vault: its pieces, and then the parts of its manifest. */
export class SealedFile {
  readonly prefix: string;
  readonly pieceCount: number;
  readonly blobCount: number;
  readonly #id: FileId;
  readonly #row: VaultRow;
  readonly #environment: Environment;
  #key: Promise<CryptoKey> | undefined;

  constructor(id: FileId, row: VaultRow, environment: Environment) {
    this.prefix = prefixOf(row.key);
    this.pieceCount = pieceCountOf(row.size);
    this.blobCount = this.pieceCount + pieceCountOf(manifestBytesOf(this.pieceCount));
    this.#id = id;
    this.#row = row;
    this.#environment = environment;
  }

  /** The numbers of the blobs that are not among these names, in order. */
  missingOf(names: ReadonlySet<string>): number[] {
    const all = Array.from({ length: this.blobCount }, (_, index) => index);
    return all.filter(index => !names.has(this.#nameOf(index)));
  }

  /** How much of the quota a blob takes. */
  costOf(index: number): number {
    return NONCE_BYTES + padded(this.#lengthOf(index)) + TAG_BYTES + UNIT_BYTES;
  }

  async put(space: VaultFiles, index: number, content: Uint8Array): Promise<void> {
    const nonce = this.#environment.randomBytes(new Uint8Array(NONCE_BYTES));
    const plain = new Uint8Array(padded(content.length));
    plain.set(content);
    const sealed = await this.#environment.external(this.#apply('encrypt', index, nonce, plain));
    await space.put(this.#nameOf(index), concatBytes(nonce, sealed));
  }

  /** Null if the blob is missing, or is not authentic for this file and this number. */
  async get(space: VaultFiles, index: number): Promise<Bytes | null> {
    const blob = (await space.get(this.#nameOf(index))) as Bytes | null;
    if (!blob) return null;
    const nonce = blob.subarray(0, NONCE_BYTES);
    const sealed = blob.subarray(NONCE_BYTES);
    const opening = this.#apply('decrypt', index, nonce, sealed).catch(() => null);
    return (await this.#environment.external(opening))?.subarray(0, this.#lengthOf(index)) ?? null;
  }

  #nameOf(index: number): string {
    return this.prefix + index.toString(16).padStart(PREFIX_CHARS, '0');
  }

  #lengthOf(index: number): number {
    const { pieceCount } = this;
    if (index < pieceCount) return pieceBytesOf(this.#row.size, index);
    return Math.min(PIECE_BYTES, manifestBytesOf(pieceCount) - (index - pieceCount) * PIECE_BYTES);
  }

  async #apply(
    method: 'encrypt' | 'decrypt',
    index: number,
    iv: Bytes,
    data: Bytes,
  ): Promise<Bytes> {
    const raw = hexToBytes(this.#row.key);
    this.#key ??= crypto.subtle.importKey('raw', raw, 'AES-GCM', false, ['encrypt', 'decrypt']);
    const additionalData = new TextEncoder().encode(`${this.#id}/${index}`);
    const algorithm = { name: 'AES-GCM', iv, additionalData };
    return new Uint8Array(await crypto.subtle[method](algorithm, await this.#key, data));
  }
}

function padded(byteCount: number): number {
  return Math.ceil(byteCount / UNIT_BYTES) * UNIT_BYTES;
}
