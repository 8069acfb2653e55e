import type { Entry } from './catalog.ts';
import { withPieces } from './file-state.ts';
import type { DiskParts } from './space.ts';

type Group = { readonly indexes: number[]; readonly done: Promise<Entry | undefined> };

/** Flushes written pieces and then sets their bits. The pieces that are written during one flush share the next. */
export class GroupCommit {
  readonly #parts: DiskParts;
  /** For each blob, the group that has not begun its flush. */
  readonly #open = new Map<string, Group>();
  /** For each blob, the end of its last group. */
  readonly #last = new Map<string, Promise<unknown>>();

  constructor(parts: DiskParts) {
    this.#parts = parts;
  }

  /** Resolves to the file's entry after the commit. The bit is not set if the file has another blob by then. */
  add(id: string, blob: string, index: number): Promise<Entry | undefined> {
    const group = this.#open.get(blob) ?? this.#newGroup(id, blob);
    group.indexes.push(index);
    return group.done;
  }

  #newGroup(id: string, blob: string): Group {
    const indexes: number[] = [];
    const done = Promise.resolve(this.#last.get(blob)).then(() => {
      this.#open.delete(blob);
      return this.#commit(id, blob, indexes);
    });
    const ended: Promise<unknown> = Promise.allSettled([done]).then(() => {
      if (this.#last.get(blob) === ended) this.#last.delete(blob);
    });
    const group = { indexes, done };
    this.#open.set(blob, group);
    this.#last.set(blob, ended);
    return group;
  }

  async #commit(id: string, blob: string, indexes: number[]): Promise<Entry | undefined> {
    const { catalog, blobs } = this.#parts;
    await blobs.flush(blob);
    const { entry } = await catalog.change(
      id,
      stored => (stored?.blob === blob ? withPieces(stored, indexes, true) : stored),
      { isDurable: catalog.entries.get(id)?.retention === 'kept' },
    );
    // The file was removed or replaced meanwhile, and the write may have created its blob again.
    if (entry?.blob !== blob) await blobs.remove(blob);
    return entry;
  }
}
