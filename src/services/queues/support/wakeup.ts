import type { Environment } from '../../../index.ts';

/** A condition variable. Check the condition and call `wait` without an `await` in between. */
export class Wakeup {
  readonly #waiters = new Set<() => void>();

  /** Resolves at the next `notify`. */
  wait(): Promise<void> {
    return new Promise(resolve => this.#waiters.add(resolve));
  }

  /** Resolves at the next `notify`, or after the delay. */
  waitAtMost(environment: Environment, delayMs: number): Promise<void> {
    return new Promise(resolve => {
      const wake = (): void => {
        cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const cancel = environment.after(delayMs, wake);
      this.#waiters.add(wake);
    });
  }

  notify(): void {
    if (this.#waiters.size === 0) return;
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    for (const wake of waiters) wake();
  }
}
