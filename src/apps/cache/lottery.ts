/** Runs a few calls at a time, and draws the next one by lot. */
export class Lottery {
  readonly #random: () => number;
  readonly #waiting: (() => void)[] = [];
  #freeCount: number;

  constructor(runningCountMax: number, random: () => number) {
    this.#freeCount = runningCountMax;
    this.#random = random;
  }

  /** Rejects with the signal's reason if that fires before `work` has begun. */
  async run<T>(signal: AbortSignal, work: (didWait: boolean) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const didWait = this.#freeCount === 0;
    if (didWait) await this.#turn(signal);
    else this.#freeCount--;
    try {
      return await work(didWait);
    } finally {
      const [next] = this.#waiting.splice(Math.floor(this.#random() * this.#waiting.length), 1);
      if (next) next();
      else this.#freeCount++;
    }
  }

  #turn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(begin), 1);
        reject(signal.reason);
      };
      const begin = (): void => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      };
      signal.addEventListener('abort', onAbort);
      this.#waiting.push(begin);
    });
  }
}
