import { onAbort } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import type { Context } from './port.ts';
import { keepersOf, wholeHoldersOf, type FileRecord } from './record.ts';
import { Routine } from './routine.ts';
import { readRecord } from './rows.ts';

const CHECK_MS = 2_000;

/** Makes the page ask before it closes, while this browser has the only copy of a file that should have another. */
export class SoleCopies {
  readonly #context: Context;
  readonly #ids = new Set<FileId>();
  #checks: Routine | null = null;
  #release: (() => void) | null = null;

  constructor(context: Context) {
    this.#context = context;
    onAbort(context.signal, () => this.#release?.());
  }

  /** Takes note of a file's latest record. */
  note(id: FileId, record: FileRecord): void {
    const { port, holdPage, signal } = this.#context;
    if (!holdPage || signal.aborted || !this.#isSole(id, record)) return this.delete(id);
    this.#ids.add(id);
    this.#release ??= holdPage();
    this.#checks ??= new Routine(port.environment, signal, () => this.#check());
    this.#checks.runWithin(CHECK_MS);
  }

  /** The file has another copy, or needs none. */
  delete(id: FileId): void {
    this.#ids.delete(id);
    if (this.#ids.size > 0) return;
    this.#release?.();
    this.#release = null;
  }

  #isSole(id: FileId, record: FileRecord | null): boolean {
    const { disk } = this.#context;
    if (record === null || record.releasedAt !== null || !disk.file(id)) return false;
    const hasOther = wholeHoldersOf(record).some(holder => holder !== disk.id);
    return !hasOther && keepersOf(record).length < record.copies;
  }

  /** Another tab may recruit the keepers, so records are read. One file is reason enough, so the check stops there. */
  async #check(): Promise<number> {
    for (const id of this.#ids) {
      if (this.#isSole(id, await readRecord(this.#context.port, id))) return CHECK_MS;
      this.delete(id);
    }
    return Infinity;
  }
}
