import type { DiskParts } from './space.ts';

/** Runs a call of the catalog, and maps the errors of the browser. */
type Run = <T>(call: () => Promise<T>) => Promise<T>;

/**
 * Keeps a file safe while two tabs work on it, because one has passed the other's lock.
 *
 * Suppose that a tab has decided to delete a file, and is suspended. Another tab passes its lock, and adds the file again.
 * When the first tab wakes up, its decision is out of date, and the deletion would remove the only copy.
 *
 * So work under a file's lock gives the file up only if no pass has overlapped it. A passing tab holds a shared lock, and
 * raises the file's count of passes before and after its work. The transaction that gives the file up compares that
 * count. The file then stays, and the next audit of the disk decides again.
 */
export class Passes {
  readonly #parts: DiskParts;
  readonly #run: Run;
  /** For each file under this tab's lock: its count of passes when the work began. */
  readonly #counts = new Map<string, number>();

  constructor(parts: DiskParts, run: Run) {
    this.#parts = parts;
    this.#run = run;
  }

  /** Runs the work on a file. `isHeld` is false if this tab has passed the file's lock. */
  async during<T>(id: string, isHeld: boolean, work: () => Promise<T>): Promise<T> {
    const { catalog, lifetime } = this.#parts;
    if (isHeld) return this.#counted(id, work);

    const countPass = (): Promise<void> => this.#run(() => catalog.countPass(id));
    const { release } = await lifetime.acquire(lockOf(id), { type: 'share' });
    try {
      await countPass();
      try {
        return await this.#counted(id, work);
      } finally {
        await countPass();
      }
    } finally {
      release();
    }
  }

  /** The condition under which this tab may give the file up now, for `Catalog.change`. Null if it must not. */
  async conditionFor(id: string): Promise<{ readonly passCount?: number } | null> {
    const passCount = this.#counts.get(id);
    if (passCount === undefined) return {};

    const isPassing = passCount > 0 && (await this.#parts.locks.isHeld(lockOf(id)));
    return isPassing ? null : { passCount };
  }

  async #counted<T>(id: string, work: () => Promise<T>): Promise<T> {
    const { catalog } = this.#parts;
    const [passCount] = await this.#run(() =>
      Promise.all([catalog.passCount(id), catalog.refresh(id)]),
    );

    this.#counts.set(id, passCount);
    try {
      return await work();
    } finally {
      this.#counts.delete(id);
    }
  }
}

function lockOf(id: string): string {
  return `passing/${id}`;
}
