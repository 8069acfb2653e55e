import { closed, notFound } from './disk-errors.ts';
import type { Disk, DiskFile, DiskUsage, Draft, NewFile, Retention } from './disk.ts';
import { checkAppend, checkPiece } from './file-state.ts';
import type { MemoryVolume } from './memory-volume.ts';

/** A tab's access to a disk in RAM. It uses no timers, so it runs in a simulation. */
export class MemoryDisk implements Disk {
  readonly id: string;
  readonly isDurable: boolean;
  readonly signal: AbortSignal;
  readonly #volume: MemoryVolume;
  readonly #closing = new AbortController();
  /** What `close` must end. One listener of the signal for each would be slow with thousands of files in use. */
  readonly #endings = new Set<() => void>();

  constructor(volume: MemoryVolume) {
    this.id = volume.id;
    this.isDurable = volume.isDurable;
    this.signal = this.#closing.signal;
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
    return this.#untilClosed(() => this.#volume.listeners.delete(own));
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
    const end = this.#untilClosed(() => {
      isEnded = true;
      volume.reserve(-reservedBytes);
    });
    const checkOpen = (): void => {
      this.#open();
      if (isEnded) throw new RangeError('the draft has been committed or aborted');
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
    return this.#untilClosed(() => this.#volume.countUser(id, -1));
  }

  async usage(): Promise<DiskUsage> {
    return this.#open().usage();
  }

  serve(start: (signal: AbortSignal) => void): () => void {
    const { applicants } = this.#volume;
    const term = new AbortController();
    const begin = (): void =>
      queueMicrotask(() => {
        if (!term.signal.aborted) start(term.signal);
      });
    if (applicants.push(begin) === 1) begin();
    return this.#untilClosed(() => {
      const place = applicants.indexOf(begin);
      applicants.splice(place, 1);
      term.abort(closed('is no longer served by this tab'));
      if (place === 0) applicants[0]?.();
    });
  }

  close(): void {
    this.#closing.abort(closed());
    for (const end of this.#endings) end();
  }

  #open(): MemoryVolume {
    this.signal.throwIfAborted();
    return this.#volume;
  }

  /** Returns a function that runs `end` once: when it is called, or when the disk is closed. */
  #untilClosed(end: () => void): () => void {
    const endOnce = (): void => {
      if (this.#endings.delete(endOnce)) end();
    };
    this.#endings.add(endOnce);
    if (this.signal.aborted) endOnce();
    return endOnce;
  }
}
