import type { Value } from '../../../index.ts';
import { closed, draftEnded, notFound } from './disk-errors.ts';
import type { Disk, DiskFile, DiskUsage, Draft, NewFile, Retention } from './disk.ts';
import { checkAppend, checkPiece } from './file-state.ts';
import { Lifetime } from './lifetime.ts';
import type { MemoryVolume } from './memory-volume.ts';

/** A tab's access to a disk in RAM. It uses no timers, so it runs in a simulation. */
export class MemoryDisk implements Disk {
  readonly id: string;
  readonly isDurable: boolean;
  readonly signal: AbortSignal;
  readonly #volume: MemoryVolume;
  readonly #lifetime: Lifetime;

  constructor(volume: MemoryVolume) {
    this.id = volume.id;
    this.isDurable = volume.isDurable;
    this.#lifetime = new Lifetime((name, granted) => volume.lock(name, () => granted(true)));
    this.signal = this.#lifetime.signal;
    this.#volume = volume;
  }

  file(id: string): DiskFile | undefined {
    return this.#volume.file(id);
  }

  files(): DiskFile[] {
    return this.#volume.files();
  }

  watch(listener: (id: string) => void): () => void {
    const own = (id: string): void => listener(id);
    this.#volume.listeners.add(own);
    return this.#lifetime.until(() => this.#volume.listeners.delete(own));
  }

  async create(file: NewFile): Promise<void> {
    this.#open().create(file);
  }

  async draft(expectedSize = 0): Promise<Draft> {
    const volume = this.#open();
    volume.reserve(expectedSize);
    const pieces: Uint8Array[] = [];
    let reservedBytes = expectedSize;
    let size = 0;
    let isEnded = false;
    const end = this.#lifetime.until(() => {
      isEnded = true;
      volume.reserve(-reservedBytes);
    });
    const checkOpen = (): void => {
      this.#open();
      if (isEnded) throw draftEnded();
    };
    return {
      append: async piece => {
        checkOpen();
        checkAppend(size, piece);
        const moreBytes = Math.max(0, size + piece.length - reservedBytes);
        volume.reserve(moreBytes);
        reservedBytes += moreBytes;
        size += piece.length;
        pieces.push(new Uint8Array(piece));
      },
      commit: async file => {
        checkOpen();
        end();
        volume.create({ ...file, size }, pieces);
      },
      abort: async () => end(),
    };
  }

  async manifest(id: string): Promise<Uint8Array<ArrayBuffer> | null> {
    return this.#open().manifest(id);
  }

  async write(id: string, index: number, piece: Uint8Array): Promise<void> {
    const file = this.#open().file(id);
    if (!file) throw notFound(id);
    checkPiece(file, index, piece);
    this.#volume.setPiece(id, index, new Uint8Array(piece));
  }

  async read(id: string, index: number): Promise<Uint8Array<ArrayBuffer> | null> {
    return this.#open().read(id, index);
  }

  async discard(id: string, index: number): Promise<void> {
    this.#open().setPiece(id, index, null);
  }

  async retain(id: string, retention: Retention): Promise<void> {
    this.#open().retain(id, retention);
  }

  async remove(id: string): Promise<void> {
    this.#open().remove(id);
  }

  use(id: string): () => void {
    this.#volume.countUser(id, 1);
    return this.#lifetime.until(() => this.#volume.countUser(id, -1));
  }

  async usage(): Promise<DiskUsage> {
    return this.#open().usage();
  }

  async readNote(): Promise<unknown> {
    return structuredClone(this.#open().note);
  }

  async writeNote(value: Value): Promise<void> {
    this.#open().note = structuredClone(value);
  }

  exclusive<T>(name: string, work: () => Promise<T>): Promise<T> {
    return this.#lifetime.exclusive(name, () => work());
  }

  serve(start: (signal: AbortSignal) => void): () => void {
    return this.#lifetime.serve(start);
  }

  close(): void {
    this.#lifetime.end(closed());
  }

  #open(): MemoryVolume {
    this.signal.throwIfAborted();
    return this.#volume;
  }
}
