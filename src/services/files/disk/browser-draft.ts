import { FilesError } from '../errors.ts';
import { draftEnded } from './disk-errors.ts';
import { PIECE_BYTES, type Draft, type NewFile } from './disk.ts';
import { checkAppend, completeFile, raised } from './file-state.ts';
import type { DiskParts, NewBlob, Space } from './space.ts';

/** A draft of unknown size doubles, in steps of at most this size. */
const STEP_BYTES_MAX = 128 * 2 ** 20;

/** A draft on a browser's disk. Its first piece waits in memory, because a file of one piece needs no blob. */
export class BrowserDraft implements Draft {
  readonly #parts: DiskParts;
  readonly #space: Space;
  #firstPiece: Uint8Array | undefined;
  #blob: NewBlob | null = null;
  #allottedBytes = 0;
  #size = 0;
  #stepBytesMax = STEP_BYTES_MAX;
  #isEnded = false;

  constructor(parts: DiskParts, space: Space) {
    this.#parts = parts;
    this.#space = space;
  }

  /** Grows the blob to this size. Resolves to its name. */
  async reserve(size: number): Promise<string> {
    this.#blob ??= await this.#space.newBlob();
    const { name } = this.#blob;
    await this.#space.allot(size - this.#allottedBytes, () => this.#parts.blobs.resize(name, size));
    this.#allottedBytes = size;
    return name;
  }

  async append(given: Uint8Array): Promise<void> {
    if (this.#isEnded) throw draftEnded();
    const at = this.#size;
    checkAppend(at, given);
    if (at === 0) this.#firstPiece = new Uint8Array(given);
    else if (this.#blob && at + given.length <= this.#allottedBytes) {
      await this.#parts.blobs.write(this.#blob.name, at, given);
    } else {
      const piece = new Uint8Array(given);
      await this.#parts.blobs.write(await this.#grow(piece.length), at, piece);
    }
    this.#size = at + given.length;
  }

  async commit(given: Omit<NewFile, 'size'>): Promise<void> {
    if (this.#isEnded) throw draftEnded();
    const { catalog, blobs, wallMs } = this.#parts;
    const file = { ...given, size: this.#size };
    const blob = await this.#flush();
    const { former } = await catalog.change(
      file.id,
      stored => {
        const retention = raised(stored?.retention, file.retention);
        return { ...completeFile({ ...file, retention }, wallMs()), blob };
      },
      {
        manifest: new Uint8Array(file.manifest),
        piece: blob === null ? this.#firstPiece : undefined,
        isDurable: raised(catalog.entries.get(file.id)?.retention, file.retention) === 'kept',
      },
    );
    await this.#end(blob === null);
    // The new bytes replace those of an earlier copy, which may be incomplete or damaged.
    if (former?.blob) await blobs.remove(former.blob);
  }

  async abort(): Promise<void> {
    if (!this.#isEnded && !this.#parts.lifetime.signal.aborted) await this.#end(true);
  }

  /** Makes room for at least this many more bytes. The steps shrink when the disk is almost full. */
  async #grow(neededBytes: number): Promise<string> {
    for (;;) {
      const stepBytes = Math.max(neededBytes, Math.min(this.#size, this.#stepBytesMax));
      try {
        return await this.reserve(this.#size + stepBytes);
      } catch (error) {
        const isFull = error instanceof FilesError && error.code === 'no-space';
        if (!isFull || stepBytes === neededBytes) throw error;
        this.#stepBytesMax = Math.floor(stepBytes / 4);
      }
    }
  }

  /** Resolves to the name of the finished blob, or to null if the file needs none. */
  async #flush(): Promise<string | null> {
    if (!this.#blob || !this.#firstPiece || this.#size <= PIECE_BYTES) {
      await this.#space.allot(this.#size);
      return null;
    }
    const { blobs } = this.#parts;
    const { name } = this.#blob;
    await blobs.write(name, 0, this.#firstPiece);
    await blobs.resize(name, this.#size);
    await blobs.flush(name);
    return name;
  }

  async #end(isBlobUnused: boolean): Promise<void> {
    this.#isEnded = true;
    this.#firstPiece = undefined;
    this.#blob?.release();
    if (this.#blob && isBlobUnused) await this.#parts.blobs.remove(this.#blob.name);
  }
}
