import { onAbort } from '../../../kit/waiting.ts';
import { waitForLock } from '../../../kit/locks.ts';

/** The Web Locks of one disk. */
export class WebLocks {
  readonly #prefix: string;
  readonly #onError: (error: unknown) => void;
  readonly #requests = new Set<Promise<unknown>>();

  constructor(prefix: string, onError: (error: unknown) => void) {
    this.#prefix = prefix;
    this.#onError = onError;
  }

  /** Calls `granted` once the lock is held. Returns a function that releases it, or withdraws the request. */
  hold(name: string, granted: () => void, mode: LockMode = 'exclusive'): () => void {
    const ending = new AbortController();
    const { signal } = ending;
    const held = async (): Promise<void> => {
      if (signal.aborted) return;
      granted();
      await new Promise<void>(resolve => onAbort(signal, resolve));
    };
    this.#track(waitForLock(navigator.locks, this.#prefix + name, { mode, signal }, held)).catch(
      (error: unknown) => {
        if (!signal.aborted) this.#onError(error);
      },
    );
    return () => ending.abort();
  }

  /** Runs `work` under the lock unless another holds it. Resolves to undefined in that case. */
  ifFree<T>(name: string, work: () => Promise<T>): Promise<T | undefined> {
    const held = async (lock: Lock | null): Promise<T | undefined> => (lock ? work() : undefined);
    return this.#track(navigator.locks.request(this.#prefix + name, { ifAvailable: true }, held));
  }

  /** Resolves when the present requests have ended. */
  async released(): Promise<void> {
    await Promise.allSettled(this.#requests);
  }

  #track<T>(request: Promise<T>): Promise<T> {
    this.#requests.add(request);
    return request.finally(() => this.#requests.delete(request));
  }
}
