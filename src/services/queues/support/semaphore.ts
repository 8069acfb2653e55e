import { Fifo } from './fifo.ts';

/** Limits how many tasks run at once. Waiting tasks start in order. */
export class Semaphore {
  readonly #waiting = new Fifo<() => void>();
  #freeCount: number;

  constructor(count: number) {
    this.#freeCount = count;
  }

  async acquire(): Promise<void> {
    if (this.#freeCount > 0) this.#freeCount -= 1;
    else await new Promise<void>(resolve => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next) next();
    else this.#freeCount += 1;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    await this.acquire();
    try {
      return await task();
    } finally {
      this.release();
    }
  }
}
