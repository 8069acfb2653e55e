/** The Web Locks of one disk. */
export class WebLocks {
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** Calls `granted` once the lock is held. Returns a function that releases it, or withdraws the request. */
  hold(name: string, granted: () => void, mode: LockMode = 'exclusive'): () => void {
    const ending = new AbortController();
    const { signal } = ending;
    const held = async (): Promise<void> => {
      if (signal.aborted) return;
      const released = new Promise(resolve => signal.addEventListener('abort', resolve));
      granted();
      await released;
    };
    navigator.locks.request(this.#prefix + name, { mode, signal }, held).catch((error: unknown) => {
      if (!signal.aborted) reportError(error);
    });
    return () => ending.abort();
  }

  /** Runs `work` under the lock unless another holds it. Resolves to undefined in that case. */
  ifFree<T>(name: string, work: () => Promise<T>): Promise<T | undefined> {
    return navigator.locks.request(this.#prefix + name, { ifAvailable: true }, async lock =>
      lock ? work() : undefined,
    );
  }
}
