import type { FileId } from '../types.ts';

/** The files that count against the space that a disk offers: all that it keeps and has not added itself. */
export class SpaceLedger {
  readonly #sizes = new Map<FileId, number>();
  readonly #space: number;
  #usedBytes = 0;

  constructor(space: number) {
    this.#space = space;
  }

  get freeBytes(): number {
    return Math.max(0, this.#space - this.#usedBytes);
  }

  add(id: FileId, size: number): void {
    this.delete(id);
    this.#sizes.set(id, size);
    this.#usedBytes += size;
  }

  /** Returns whether the file has counted. */
  delete(id: FileId): boolean {
    this.#usedBytes -= this.#sizes.get(id) ?? 0;
    return this.#sizes.delete(id);
  }

  /** The files to hand over so that the rest fits. Each call names the same ones. */
  excess(): Set<FileId> {
    const excess = new Set<FileId>();
    let bytes = this.#usedBytes - this.#space;
    for (const id of bytes > 0 ? [...this.#sizes.keys()].sort() : []) {
      if (bytes > 0) excess.add(id);
      bytes -= this.#sizes.get(id) ?? 0;
    }
    return excess;
  }
}
