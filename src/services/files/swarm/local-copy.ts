import { hasPiece, type Disk, type Retention } from '../disk/disk.ts';
import { FilesError } from '../errors.ts';
import {
  hashOf,
  idOf,
  isHashOfPiece,
  parseManifest,
  type Bytes,
  type Manifest,
} from '../manifest.ts';
import type { FileId } from '../types.ts';
import { Bitmap } from './bitmap.ts';
import type { Context } from './context.ts';

/**
 * What this tab has of one file. Every byte that it returns has been checked against the id: the manifest and each
 * piece, whether they came from a peer or from the own disk.
 */
export class LocalCopy {
  readonly id: FileId;
  manifest: Manifest | null = null;
  /** The pieces that are stored or being written. */
  pieces = new Bitmap(0);
  /** Why pieces go to the spare disk; null while they go to the browser's disk. */
  failure: FilesError | null = null;
  /** Pieces that failed their hash on the own disk. */
  readonly damaged = new Set<number>();
  readonly #context: Context;
  readonly #onChange: (changed: readonly number[]) => void;
  readonly #unwritten = new Map<number, Bytes>();
  readonly #releases: (() => void)[];

  constructor(id: FileId, context: Context, onChange: (changed: readonly number[]) => void) {
    this.id = id;
    this.#context = context;
    this.#onChange = onChange;
    this.#releases = [context.disk.use(id), context.spareDisk.use(id)];
  }

  get unwrittenCount(): number {
    return this.#unwritten.size;
  }

  /** Whether stored pieces stay for as long as the file is open. A disk in RAM drops old ones. */
  get isLasting(): boolean {
    return this.#disk.isDurable;
  }

  get #disk(): Disk {
    return this.failure ? this.#context.spareDisk : this.#context.disk;
  }

  /** Takes the manifest from the disk, if that has an intact one. */
  async load(): Promise<void> {
    const { disk } = this.#context;
    const bytes = !this.manifest && disk.file(this.id) ? await disk.manifest(this.id) : null;
    if (bytes) await this.adopt(bytes);
  }

  /** Resolves to false if the bytes are not the manifest of this file. */
  async adopt(bytes: Bytes): Promise<boolean> {
    const manifest = await this.#checkManifest(bytes);
    if (!manifest || this.manifest) return manifest !== null;
    this.manifest = manifest;
    this.pieces = new Bitmap(manifest.pieceCount);
    this.#refresh();
    return true;
  }

  /** Makes room for the file on the browser's disk, or else on the spare one. */
  async reserve({ size, bytes }: Manifest, retention: Retention): Promise<void> {
    try {
      await this.#context.disk.create({ id: this.id, size, manifest: bytes, retention });
      this.failure = null;
    } catch (error) {
      await this.#useSpareDisk(error);
    }
    this.#refresh();
  }

  /** Sends the pieces to the spare disk, until a call reserves room. A file that has its room already keeps it. */
  async bypassDisk(): Promise<void> {
    if (this.#context.disk.file(this.id)) return;
    await this.#useSpareDisk(new FilesError('no-space', `file ${this.id} has no room on the disk`));
    this.#refresh();
  }

  /** Other tabs of the browser change the disk too, and so does `add`. */
  onDiskChange(): void {
    if (this.manifest) this.#refresh();
    else this.#context.background(this.load());
  }

  /** Takes over the disk's state. */
  #refresh(): void {
    const former = this.pieces;
    this.pieces = new Bitmap(former.length, this.#disk.file(this.id)?.bitmap);
    for (const index of this.#unwritten.keys()) this.pieces.set(index, true);
    this.#onChange(this.pieces.differences(former));
  }

  /** Checks a received piece. If it is right, it can be read at once, and is written in the background. */
  async accept(index: number, piece: Bytes): Promise<boolean> {
    if (!(await this.#isIntact(index, piece))) return false;
    if (this.pieces.has(index)) return true;
    this.#unwritten.set(index, piece);
    this.#context.cache.set(this.#keyOf(index), Promise.resolve(piece));
    this.#context.background(this.#write(index, piece));
    this.damaged.delete(index);
    this.#refresh();
    return true;
  }

  /** A checked piece, which the caller must not change; null if it is missing or was damaged. */
  async read(index: number): Promise<Bytes | null> {
    const unwritten = this.#unwritten.get(index);
    if (unwritten) return unwritten;
    const { cache } = this.#context;
    const key = this.#keyOf(index);
    const reading = cache.get(key) ?? this.#readDisk(this.#disk, index);
    cache.set(key, reading);
    let piece: Bytes | null = null;
    try {
      piece = await reading;
    } finally {
      if (!piece && cache.get(key) === reading) cache.delete(key);
    }
    return piece;
  }

  /** Hashes the file on the browser's disk, and discards damaged pieces. Resolves to whether it is whole. */
  async verify(): Promise<boolean> {
    const { disk } = this.#context;
    const bytes = await disk.manifest(this.id);
    const manifest = bytes && (await this.#checkManifest(bytes));
    if (!manifest) return false;
    await this.adopt(manifest.bytes);
    let isWhole = true;
    for (let index = 0; index < manifest.pieceCount; index++) {
      if (!(await this.#readDisk(disk, index))) isWhole = false;
    }
    return isWhole;
  }

  close(): void {
    const { cache } = this.#context;
    for (const release of this.#releases) release();
    for (const key of cache.keys()) if (key.startsWith(this.id)) cache.delete(key);
  }

  async #readDisk(disk: Disk, index: number): Promise<Bytes | null> {
    if (!hasPiece(disk.file(this.id), index)) {
      this.#refresh();
      return null;
    }
    const piece = await disk.read(this.id, index);
    if (piece && (await this.#isIntact(index, piece))) return piece;
    if (piece) {
      this.#context.counters.damagedPieces += 1;
      this.damaged.add(index);
    }
    await disk.discard(this.id, index);
    this.#refresh();
    return null;
  }

  async #write(index: number, piece: Bytes): Promise<void> {
    try {
      await this.#disk.write(this.id, index, piece);
    } catch (error) {
      await this.#useSpareDisk(error);
      await this.#context.spareDisk.write(this.id, index, piece);
    } finally {
      this.#unwritten.delete(index);
      this.#refresh();
    }
  }

  /** A full or failing disk must not stop a reader. Calls that promise to store the file report `failure`. */
  async #useSpareDisk(error: unknown): Promise<void> {
    if (!(error instanceof FilesError) || !this.manifest) throw error;
    const { size, bytes: manifest } = this.manifest;
    await this.#context.spareDisk.create({ id: this.id, size, manifest, retention: 'cache' });
    this.failure = error;
  }

  async #checkManifest(bytes: Bytes): Promise<Manifest | null> {
    const manifest = parseManifest(bytes);
    const id = manifest && (await idOf(manifest, this.#context.ring.environment));
    return id === this.id ? manifest : null;
  }

  async #isIntact(index: number, piece: Bytes): Promise<boolean> {
    const hash = await hashOf(piece, this.#context.ring.environment);
    return this.manifest !== null && isHashOfPiece(this.manifest, index, hash);
  }

  #keyOf(index: number): string {
    return `${this.id}/${index}`;
  }
}
