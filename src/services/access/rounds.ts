/** Work that many callers share. A call never joins a run that has begun, so its result is at least as new as the call. */
export class Rounds<T> {
  readonly #work: () => Promise<T>;
  readonly #running = new Set<Promise<unknown>>();
  readonly #runningCountMax: number;
  #next: Promise<T> | undefined;

  constructor(work: () => Promise<T>, runningCountMax = 1) {
    this.#work = work;
    this.#runningCountMax = runningCountMax;
  }

  next(): Promise<T> {
    return (this.#next ??= this.#run());
  }

  async #run(): Promise<T> {
    await (this.#running.size < this.#runningCountMax ? undefined : Promise.race(this.#running));
    this.#next = undefined;
    const result = this.#work();
    const forget = (): boolean => this.#running.delete(ended);
    const ended: Promise<unknown> = result.then(forget, forget);
    this.#running.add(ended);
    return result;
  }
}
