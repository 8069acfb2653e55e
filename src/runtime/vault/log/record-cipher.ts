import { concatBytes } from '@noble/hashes/utils.js';
import { encode } from '../../../core/kernel/codec.ts';
import { TAG_BYTES } from '../frames.ts';

const NONCE_BYTES = 12;
const HEAD_BYTES = TAG_BYTES + NONCE_BYTES;

/** A tab writes no larger record or blob. At 64 kbit/s one takes two seconds, and a renewal may wait behind it. */
export const PIECE_BYTES = 16 * 1024;

/** The most content that a tab puts into a record or a blob. */
export const CONTENT_BYTES_MAX = PIECE_BYTES - HEAD_BYTES - TAG_BYTES;

/** Records are numbered from 1, so no blob passes for a record. */
const BLOB_NUMBER = 0;

/** Stands before the first record of a log. */
export const NO_TAG: Uint8Array = new Uint8Array(TAG_BYTES);

/** The authentication tag of a record, by which the next one names it. */
export function tagOf(record: Uint8Array): Uint8Array {
  return record.slice(-TAG_BYTES);
}

export function previousTagOf(record: Uint8Array): Uint8Array {
  return record.subarray(0, TAG_BYTES);
}

/** The part of a `VaultSite` that sealing needs. */
type Site = {
  readonly environment: {
    randomBytes(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer>;
    external<T>(work: Promise<T>): Promise<T>;
  };
  readonly network: string;
  readonly keys: { readonly key: Uint8Array };
};

/**
 * Seals records with AES-GCM. A record is the tag of the record before it, a random nonce, and the ciphertext with its
 * own tag. That tag also covers the network, the record's number and the previous tag.
 */
export class RecordCipher {
  readonly #site: Site;
  readonly #key: Promise<CryptoKey>;

  constructor(site: Site) {
    this.#site = site;
    const key = site.keys.key as BufferSource;
    this.#key = crypto.subtle.importKey('raw', key, 'AES-GCM', false, ['encrypt', 'decrypt']);
  }

  async seal(
    content: Uint8Array,
    place: { number: number; previous: Uint8Array },
  ): Promise<Uint8Array> {
    const { environment } = this.#site;
    const head = concatBytes(place.previous, environment.randomBytes(new Uint8Array(NONCE_BYTES)));
    const sealed = this.#apply('encrypt', { number: place.number, head }, content);
    return concatBytes(head, await environment.external(sealed));
  }

  /** The contents of consecutive records; null for each that is not authentic at its number. */
  open(records: readonly Uint8Array[], first: number): Promise<(Uint8Array | null)[]> {
    const contents = records.map((record, i) => {
      const place = { number: first + i, head: record.subarray(0, HEAD_BYTES) };
      return this.#apply('decrypt', place, record.subarray(HEAD_BYTES)).catch(() => null);
    });
    return this.#site.environment.external(Promise.all(contents));
  }

  /** A blob is sealed as a record without a place. Only its tag, which the log names, says where it belongs. */
  sealBlob(content: Uint8Array): Promise<Uint8Array> {
    return this.seal(content, { number: BLOB_NUMBER, previous: NO_TAG });
  }

  /** Null unless the blob is authentic. */
  async openBlob(blob: Uint8Array): Promise<Uint8Array | null> {
    return (await this.open([blob], BLOB_NUMBER))[0] ?? null;
  }

  async #apply(
    method: 'encrypt' | 'decrypt',
    { number, head }: { readonly number: number; readonly head: Uint8Array },
    data: Uint8Array,
  ): Promise<Uint8Array> {
    const additionalData = encode([this.#site.network, number, previousTagOf(head)]);
    const algorithm = { name: 'AES-GCM', iv: head.subarray(TAG_BYTES), additionalData };
    const key = await this.#key;
    return new Uint8Array(await crypto.subtle[method](algorithm, key, data as BufferSource));
  }
}
