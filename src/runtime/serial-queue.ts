/** Runs asynchronous jobs one after the other, in call order. */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();
  #openCount = 0;

  /** Whether a new job would have to wait. */
  get isBusy(): boolean {
    return this.#openCount > 0;
  }

  /** Resolves when all jobs so far have ended. Never rejects. */
  get ended(): Promise<unknown> {
    return this.#last;
  }

  take<T>(job: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(job);
    const end = (): void => void (this.#openCount -= 1);
    this.#openCount += 1;
    this.#last = result.then(end, end); // Its caller gets the result or the error.
    return result;
  }
}
