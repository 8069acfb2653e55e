import { isStandbyRecord } from '../../core/replication/standby/standby-key.ts';
import { withinDeadline } from './deadline.ts';
import type { Journal, StoreRequest } from './journal.ts';
import type { PeerDatabase } from './peer-database.ts';
import type { SealedChange } from './sealed-record.ts';

/**
 * Key of the first piece of the reserve in the table `self`: records that only take up room. A deletion is a
 * transaction that must be written before it frees anything, so a full store deletes the reserve to make room for it.
 */
const RESERVE_KEY = 'reserve';

/** From this size on Chromium keeps a value in a file of its own, and frees the room as soon as it is deleted. */
const OWN_FILE_BYTES = 64 * 1024;

const PIECE_BYTES = 256 * 1024;
const PIECE_COUNT_MAX = 16;

/** A store with less data has no reserve: deleting all of it would free next to nothing. */
const RESERVE_FROM_BYTES = 32 * 1024;

/** The most that `getRandomValues` fills at once. */
const RANDOM_BYTES_MAX = 65_536;

/**
 * Keeps a store's reserve in step with its data. Values without a file of their own take more room than Chromium counts
 * while it admits them, so it may refuse the first write only when it is megabytes above the quota. The reserve
 * therefore grows and shrinks with these values.
 */
export class Reserve {
  #pieceCount = 0;
  /** Bytes of items and transactions that were read and written, and of the small ones among them. */
  #dataBytes = 0;
  #smallBytes = 0;

  /** `dataBytes`: what an opening has found in the store. */
  async load(database: PeerDatabase, dataBytes: number): Promise<void> {
    this.#pieceCount = await withinDeadline('reading', database.count('self', allPieces()));
    this.#dataBytes = dataBytes;
    this.#smallBytes = dataBytes;
  }

  /** The pieces that must be written before these changes. */
  requestsBefore(changes: readonly SealedChange[]): StoreRequest[] {
    const bytesBefore = this.#dataBytes;
    for (const { table, key, value } of changes) {
      const isData =
        table === 'items' || table === 'transactions' || isStandbyRecord({ table, key });
      if (!value || !isData) continue;
      this.#dataBytes += value.length;
      if (value.length < OWN_FILE_BYTES) this.#smallBytes += value.length;
    }
    if (this.#dataBytes === bytesBefore || this.#dataBytes <= RESERVE_FROM_BYTES) return [];
    const keys = pieceKeys(this.#pieceCount, this.#wantedCount);
    if (keys.length === 0) return [];
    const value = randomPiece();
    return keys.map(key => ({ type: 'put', table: 'self', key, value }));
  }

  /** The pieces to delete after a compaction has emptied the journal. Each separate record may be a small value. */
  requestsAfter({ blockBytes, recordCount }: Journal['folded']): StoreRequest[] {
    this.#smallBytes = Math.min(this.#smallBytes, blockBytes + recordCount * OWN_FILE_BYTES);
    const keys = pieceKeys(this.#wantedCount, this.#pieceCount);
    return keys.map(key => ({ type: 'delete', table: 'self', key }));
  }

  get #wantedCount(): number {
    return Math.min(1 + Math.floor(this.#smallBytes / PIECE_BYTES), PIECE_COUNT_MAX);
  }

  onWritten(requests: readonly StoreRequest[]): void {
    for (const { type } of requests) this.#pieceCount += type === 'put' ? 1 : -1;
    // The reserve may have been released during a deletion.
    this.#pieceCount = Math.max(0, this.#pieceCount);
  }

  release(database: PeerDatabase): Promise<void> {
    this.#pieceCount = 0;
    return releaseReserve(database);
  }
}

/** Deletes the reserve in a transaction of its own: browsers allow one that only deletes, even over the quota. */
export function releaseReserve(database: PeerDatabase): Promise<void> {
  return withinDeadline('making room', database.delete('self', allPieces()));
}

function pieceKeys(from: number, to: number): string[] {
  return Array.from(
    { length: Math.max(0, to - from) },
    (_, at) => `${RESERVE_KEY}${from + at || ''}`,
  );
}

function allPieces(): IDBKeyRange {
  return IDBKeyRange.bound(RESERVE_KEY, `${RESERVE_KEY}~`);
}

/** The bytes are random, because browsers compress values. */
function randomPiece(): Uint8Array {
  const bytes = new Uint8Array(PIECE_BYTES);
  for (let at = 0; at < bytes.length; at += RANDOM_BYTES_MAX) {
    crypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES_MAX));
  }
  return bytes;
}
