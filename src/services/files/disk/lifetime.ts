import { closed } from './disk-errors.ts';
import { SERVE_LOCK } from './names.ts';

/** Requests an exclusive lock among tabs. Returns a function that releases it, or withdraws the request. */
export type Lock = (name: string, granted: () => void) => () => void;

/** What a tab holds while its disk is open: locks, listeners and drafts. Closing releases all of them. */
export class Lifetime {
  readonly #lock: Lock;
  readonly #closing = new AbortController();
  /** Not listeners of the signal, which are slow to add and remove by the thousand. */
  readonly #endings = new Set<() => void>();

  constructor(lock: Lock) {
    this.#lock = lock;
  }

  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Returns a function that runs `end` once: when it is called, or when the disk is closed. */
  until(end: () => void): () => void {
    const endOnce = (): void => {
      if (this.#endings.delete(endOnce)) end();
    };
    this.#endings.add(endOnce);
    if (this.signal.aborted) endOnce();
    return endOnce;
  }

  /** Resolves to the function that releases the lock. Rejects if the disk is closed first. */
  acquire(name: string): Promise<() => void> {
    return new Promise((resolve, reject) => {
      const unlock = this.#lock(name, () => resolve(release));
      const release = this.until(() => {
        unlock();
        reject(this.signal.reason);
      });
    });
  }

  /** See `Disk.exclusive`. */
  async exclusive<T>(name: string, work: () => Promise<T>): Promise<T> {
    const release = await this.acquire(`exclusive/${name}`);
    try {
      return await work();
    } finally {
      release();
    }
  }

  /** See `Disk.serve`. */
  serve(start: (signal: AbortSignal) => void): () => void {
    const term = new AbortController();
    const unlock = this.#lock(SERVE_LOCK, () => start(term.signal));
    return this.until(() => {
      term.abort(closed('is no longer served by this tab'));
      unlock();
    });
  }

  end(reason: Error): void {
    this.#closing.abort(reason);
    for (const end of this.#endings) end();
  }
}
