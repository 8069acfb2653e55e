import type { Stats } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { brotliCompress, constants, type BrotliOptions } from 'node:zlib';

const BYTES_MAX = 32 * 2 ** 20;

/** What an entry takes beside its content. */
const ENTRY_BYTES = 1_024;

/** A file that was not requested for this long gives way to a new one. So a site above the limit is not compressed in turns. */
const UNUSED_MS = 3_600_000;

/** The compressor's memory grows with its window. A larger file gets a window of this size, which keeps it at 35 MiB. */
const WINDOW_BITS = 20;

/** `packed` is null until the file is compressed. Until then, `byteCount` has the size of the original. */
type Entry = { packed: Buffer | null; byteCount: number; usedMs: number };

export type PackedFilesOptions = {
  readonly onError: (error: unknown) => void;
  readonly bytesMax?: number;
  readonly now?: () => number;
};

/** Keeps files in memory at Brotli's highest quality, which takes seconds for a megabyte. No request waits for that. */
export class PackedFiles {
  readonly #options: Required<PackedFilesOptions>;
  /** The least recently used comes first. */
  readonly #entries = new Map<string, Entry>();
  #byteCount = 0;
  #idle = Promise.resolve();

  constructor(options: PackedFilesOptions) {
    this.#options = { bytesMax: BYTES_MAX, now: () => performance.now(), ...options };
  }

  /** Resolves when the files that were requested so far are compressed. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  /** The compressed file; null if it is not ready, or has no room. The first call begins to compress it. */
  get(path: string, { size, ctimeMs }: Pick<Stats, 'size' | 'ctimeMs'>): Buffer | null {
    const key = `${size} ${ctimeMs} ${path}`;
    const entry = this.#entries.get(key) ?? this.#begin(path, size + ENTRY_BYTES);
    if (!entry) return null;
    entry.usedMs = this.#options.now();
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.packed;
  }

  #begin(path: string, byteCount: number): Entry | null {
    if (!this.#makeRoom(byteCount)) return null;
    const entry: Entry = { packed: null, byteCount, usedMs: 0 };
    this.#byteCount += byteCount;
    // One at a time, because the writes of the vaults need the same four threads.
    this.#idle = this.#idle.then(() => this.#pack(path, entry)).catch(this.#options.onError);
    return entry;
  }

  async #pack(path: string, entry: Entry): Promise<void> {
    const content = await readFile(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
    });
    // A deploy has removed or replaced the file, so no later request has this entry's key.
    if (content?.length !== entry.byteCount - ENTRY_BYTES) return;
    const packed = await promisify(brotliCompress)(content, bestFor(content));
    if (entry.byteCount === 0) return; // It has been evicted.
    this.#resize(entry, packed.length + ENTRY_BYTES);
    // A copy of its own: zlib returns a part of a larger buffer.
    entry.packed = Buffer.from(new Uint8Array(packed).buffer);
  }

  #makeRoom(byteCount: number): boolean {
    const { bytesMax, now } = this.#options;
    const fits = (): boolean => this.#byteCount + byteCount <= bytesMax;
    if (byteCount > bytesMax) return false;
    for (const [key, entry] of this.#entries) {
      if (fits() || now() < entry.usedMs + UNUSED_MS) break;
      this.#entries.delete(key);
      this.#resize(entry, 0);
    }
    return fits();
  }

  #resize(entry: Entry, byteCount: number): void {
    this.#byteCount += byteCount - entry.byteCount;
    entry.byteCount = byteCount;
  }
}

function bestFor({ length }: Buffer): BrotliOptions {
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: constants.BROTLI_MAX_QUALITY,
    ...(length > 2 ** WINDOW_BITS && { [constants.BROTLI_PARAM_LGWIN]: WINDOW_BITS }),
  };
  return { params };
}
