/** Runs asynchronous jobs one after the other, in call order. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve();

  take<T>(job: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(job);
    this.#last = result.then(ignore, ignore); // Its caller gets the result or the error.
    return result;
  }
}

const ignore = (): void => {};
