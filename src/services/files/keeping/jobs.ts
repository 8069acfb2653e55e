import type { FileId } from '../types.ts';

/** Runs one job for each file, and only a few at a time. Further jobs wait in order. */
export class Jobs<Result> {
  readonly #jobs = new Map<FileId, Promise<Result>>();
  readonly #waiting = new Set<() => void>();
  #freeCount: number;

  constructor(runningCountMax: number) {
    this.#freeCount = runningCountMax;
  }

  /** The number of jobs that run or wait. */
  get size(): number {
    return this.#jobs.size;
  }

  has(id: FileId): boolean {
    return this.#jobs.has(id);
  }

  /** Resolves to the result of the file's job. `work` is used only if the file has no job yet. */
  run(id: FileId, work: () => Promise<Result>): Promise<Result> {
    const job = this.#jobs.get(id) ?? this.#inTurn(work).finally(() => this.#jobs.delete(id));
    this.#jobs.set(id, job);
    return job;
  }

  async #inTurn(work: () => Promise<Result>): Promise<Result> {
    if (this.#freeCount > 0) this.#freeCount--;
    else await new Promise<void>(resolve => this.#waiting.add(resolve));
    try {
      return await work();
    } finally {
      const [next] = this.#waiting;
      if (next) this.#waiting.delete(next);
      else this.#freeCount++;
      next?.();
    }
  }
}
