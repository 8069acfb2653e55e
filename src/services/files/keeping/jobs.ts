import { Semaphore } from '../../../kit/semaphore.ts';
import type { FileId } from '../types.ts';

/** Runs one job for each file, and only a few at a time. Further jobs wait in order. */
export class Jobs<Result> {
  readonly #jobs = new Map<FileId, Promise<Result>>();
  readonly #turns: Semaphore;

  constructor(runningCountMax: number) {
    this.#turns = new Semaphore(runningCountMax);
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
    const job = this.#jobs.get(id) ?? this.#turns.run(work).finally(() => this.#jobs.delete(id));
    this.#jobs.set(id, job);
    return job;
  }
}
