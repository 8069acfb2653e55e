import { onAbort } from './waiting.ts';

/** Runs a few calls at a time. The others wait in order, or are drawn by lot if `random` is given. */
export class Semaphore {
  readonly #random: () => number;
  readonly #waiting: (() => void)[] = [];
  #freeCount: number;

  constructor(runningCountMax: number, random = (): number => 0) {
    this.#freeCount = runningCountMax;
    this.#random = random;
  }

  /** Rejects with the signal's reason if that fires before `work` has begun. */
  async run<T>(work: (didWait: boolean) => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const didWait = this.#freeCount === 0;
    if (didWait) await this.#turn(signal);
    else this.#freeCount--;
    try {
      return await work(didWait);
    } finally {
      this.release();
    }
  }

  /** Takes a place until `release`, for work that is no single call. Rejects as `run` does. */
  async acquire(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.#freeCount === 0) await this.#turn(signal);
    else this.#freeCount--;
  }

  release(): void {
    const [next] = this.#waiting.splice(Math.floor(this.#random() * this.#waiting.length), 1);
    if (next) next();
    else this.#freeCount++;
  }

  #turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = (): void => resolve(stop());
      const stop = onAbort(signal, () => {
        this.#waiting.splice(this.#waiting.indexOf(begin), 1);
        reject(signal?.reason);
      });
      this.#waiting.push(begin);
    });
  }
}
