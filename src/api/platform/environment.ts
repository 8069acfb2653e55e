/**
 * Time, randomness and error reporting for code that runs on a ring. In a page they are the browser's. Under
 * `simulation.join` they are the simulation's, so that a seed repeats its run.
 */
export interface Environment {
  /** Milliseconds since an arbitrary start, like `performance.now()`. Never runs backwards. */
  now(): number;
  /** Milliseconds since the epoch, like `Date.now()`. */
  wallMs(): number;
  /** Like `setTimeout`, but not throttled in hidden tabs. Returns a function that cancels the timer. */
  after(delayMs: number, callback: () => void): () => void;
  /**
   * The clock for deadlines. It stands still while a dialog, a breakpoint or a long task pauses the page. Where it is
   * absent, deadlines use `now` and `after`.
   */
  readonly running?: Pick<Environment, 'now' | 'after'>;
  /** Like `AbortSignal.timeout`, on the clock for deadlines. */
  timeout(delayMs: number): AbortSignal;
  /** A number in `[0, 1)`, like `Math.random()`. Not for secrets. */
  random(): number;
  /** Fills the array with random bytes and returns it, like `crypto.getRandomValues`. */
  randomBytes(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer>;
  /** Reports an error that no caller can catch, like the global `reportError`, and as a `problem` event. A simulation fails with it. */
  reportError(error: unknown): void;
  /**
   * Marks work that takes real time, such as `import()` or reading a file, and settles like it. A simulation stops its
   * clock meanwhile.
   */
  external<T>(work: Promise<T>): Promise<T>;
}
