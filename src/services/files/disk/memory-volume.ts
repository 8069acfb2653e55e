import type { Environment } from '../../../index.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { noSpace, notFound } from './disk-errors.ts';
import {
  DISK_ID_BYTES,
  pieceBytesOf,
  type DiskFile,
  type DiskUsage,
  type NewFile,
} from './disk.ts';
import { emptyFile, evictionOrder, raised, withPieces } from './file-state.ts';

export interface MemoryVolumeOptions {
  /** Provides the id and the time. */
  readonly environment: Pick<Environment, 'randomBytes' | 'wallMs'>;
  /** Default: 64 MB. */
  readonly capacityBytes?: number;
  /** True in a simulation, where the volume stands for a browser profile. Default: false. */
  readonly isDurable?: boolean;
}

type Stored = {
  file: DiskFile;
  readonly manifest: Uint8Array;
  /** In the order in which they were last written or read. */
  readonly pieces: Map<number, Uint8Array>;
};

/**
 * The content of a disk in RAM. Tabs access it through a `MemoryDisk` each.
 *
 * A `kept` file reserves its whole size. A `cache` file reserves nothing and, while it is in use, loses single pieces
 * to eviction. So a tab can read a file that is larger than the volume.
 */
export class MemoryVolume {
  readonly id: string;
  readonly isDurable: boolean;
  /** A simulation may change it at any time. */
  capacityBytes: number;
  /** Called with the id of each file that has changed. */
  readonly listeners = new Set<(id: string) => void>();
  note: unknown;
  /** For each lock, those that have requested it. The first one holds it. */
  readonly #locks = new Map<string, (() => void)[]>();
  #environment: MemoryVolumeOptions['environment'];
  readonly #stored = new Map<string, Stored>();
  readonly #userCounts = new Map<string, number>();
  /** Includes drafts. */
  #keptBytes = 0;
  #cacheBytes = 0;

  constructor({ environment, capacityBytes = 64e6, isDurable = false }: MemoryVolumeOptions) {
    this.id = randomHex(environment, DISK_ID_BYTES);
    this.isDurable = isDurable;
    this.capacityBytes = capacityBytes;
    this.#environment = environment;
  }

  file(id: string): DiskFile | undefined {
    return this.#stored.get(id)?.file;
  }

  files(): DiskFile[] {
    return Array.from(this.#stored.values(), ({ file }) => file);
  }

  manifest(id: string): Uint8Array<ArrayBuffer> | null {
    return this.#stored.get(id)?.manifest.slice() ?? null;
  }

  usage(): DiskUsage {
    const availableBytes = Math.max(0, this.capacityBytes - this.#keptBytes);
    return { keptBytes: this.#keptBytes, cacheBytes: this.#cacheBytes, availableBytes };
  }

  /** Takes room for a draft, or gives it back if `bytes` is negative. */
  reserve(bytes: number): void {
    if (bytes > 0) this.#checkRoom(bytes);
    this.#keptBytes += bytes;
    this.#evict();
  }

  /** Creates a file, and stores `pieces` as its first pieces. */
  create(file: NewFile, pieces: readonly Uint8Array[] = []): void {
    const former = this.#stored.get(file.id);
    const retention = raised(former?.file.retention, file.retention);
    if (retention === 'kept' && former?.file.retention !== 'kept') this.#checkRoom(file.size);
    const usedAtMs = this.#environment.wallMs();
    const state = { ...(former?.file ?? emptyFile(file, usedAtMs)), retention, usedAtMs };
    const all = new Map([...(former?.pieces ?? []), ...pieces.entries()]);
    const stored = withPieces(state, all.keys(), true);
    this.#replace(file.id, { file: stored, manifest: file.manifest.slice(), pieces: all });
    this.#evict(file.id);
  }

  retain(id: string, retention: DiskFile['retention']): void {
    const stored = this.#stored.get(id);
    if (!stored) throw notFound(id);
    if (stored.file.retention === retention) return;
    if (retention === 'kept') this.#checkRoom(stored.file.size);
    this.#replace(id, { ...stored, file: { ...stored.file, retention } });
    this.#evict(id);
  }

  /** Stores a piece, or removes it if `piece` is null. */
  setPiece(id: string, index: number, piece: Uint8Array | null): void {
    const stored = this.#stored.get(id);
    if (!stored) return;
    const { file, pieces } = stored;
    const change = Number(piece !== null) - Number(pieces.delete(index));
    if (piece) pieces.set(index, piece);
    if (change === 0) return;
    if (file.retention === 'cache') this.#cacheBytes += change * pieceBytesOf(file.size, index);
    stored.file = withPieces(file, [index], piece !== null);
    this.#notify(id);
    if (piece) this.#evict(id);
  }

  read(id: string, index: number): Uint8Array<ArrayBuffer> | null {
    const piece = this.#stored.get(id)?.pieces.get(index);
    if (piece) this.setPiece(id, index, piece);
    return piece?.slice() ?? null;
  }

  remove(id: string): void {
    if (this.#stored.has(id)) this.#replace(id, null);
  }

  /** Counts a user of a file in (1) or out (-1). */
  countUser(id: string, change: 1 | -1): void {
    const count = (this.#userCounts.get(id) ?? 0) + change;
    if (count > 0) this.#userCounts.set(id, count);
    else this.#userCounts.delete(id);
    const stored = this.#stored.get(id);
    if (stored) stored.file = { ...stored.file, usedAtMs: this.#environment.wallMs() };
  }

  /** Calls `granted` in a microtask once the lock is free. Returns a function that releases or withdraws. */
  lock(name: string, granted: () => void): () => void {
    const queue = this.#locks.get(name) ?? [];
    this.#locks.set(name, queue);
    const grant = (): void =>
      inMicrotask(() => {
        if (queue[0] === grant) granted();
      });
    if (queue.push(grant) === 1) grant();
    return () => {
      const place = queue.indexOf(grant);
      queue.splice(place, 1);
      if (queue.length === 0) this.#locks.delete(name);
      else if (place === 0) queue[0]?.();
    };
  }

  /** For simulations: forgets the locks, listeners and drafts of pages that have ended without closing their disks. */
  restart(environment: MemoryVolumeOptions['environment']): void {
    this.#environment = environment;
    for (const held of [this.#locks, this.listeners, this.#userCounts]) held.clear();
    this.#keptBytes = 0;
    this.#cacheBytes = 0;
    for (const stored of this.#stored.values()) this.#account(stored, 1);
  }

  /** For simulations: flips a bit of a stored piece, unnoticed. Returns false if the piece is not stored. */
  damage(id: string, index: number): boolean {
    const piece = this.#stored.get(id)?.pieces.get(index);
    if (piece) piece[0] = (piece[0] ?? 0) ^ 1;
    return piece !== undefined;
  }

  #checkRoom(bytes: number): void {
    const availableBytes = this.capacityBytes - this.#keptBytes;
    if (bytes > availableBytes) throw noSpace(bytes, availableBytes);
  }

  #replace(id: string, stored: Stored | null): void {
    const former = this.#stored.get(id);
    if (former) this.#account(former, -1);
    if (stored) this.#account(stored, 1);
    if (stored) this.#stored.set(id, stored);
    else this.#stored.delete(id);
    this.#notify(id);
  }

  #account({ file, pieces }: Stored, sign: 1 | -1): void {
    if (file.retention === 'kept') this.#keptBytes += sign * file.size;
    else for (const piece of pieces.values()) this.#cacheBytes += sign * piece.length;
  }

  /** Removes unused cache files until the rest fits, and then the oldest pieces of the others. */
  #evict(sparedId?: string): void {
    const fits = (): boolean => this.#keptBytes + this.#cacheBytes <= this.capacityBytes;
    if (fits()) return;
    for (const { id } of evictionOrder(this.files())) {
      if (!fits() && id !== sparedId && !this.#userCounts.has(id)) this.remove(id);
    }
    for (const { id } of evictionOrder(this.files())) {
      for (const index of this.#stored.get(id)?.pieces.keys() ?? []) {
        if (fits()) return;
        this.setPiece(id, index, null);
      }
    }
  }

  /** Listeners run in a microtask, so that they never see a change half done. */
  #notify(id: string): void {
    inMicrotask(() => {
      for (const listener of [...this.listeners]) listener(id);
    });
  }
}
