import type { Environment } from '../../index.ts';
import { ManagementError } from './errors.ts';

/** Callbacks. One that throws is reported, and does not disturb the others. */
export class Listeners<Argument = void> {
  readonly #environment: Environment;
  readonly #entries = new Set<{ readonly listener: (argument: Argument) => void }>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns a function that removes the listener. */
  add(listener: (argument: Argument) => void): () => void {
    if (typeof listener !== 'function') {
      const problem = `a listener must be a function, got ${typeof listener}`;
      throw new ManagementError('invalid-argument', problem);
    }
    const entry = { listener };
    this.#entries.add(entry);
    return () => void this.#entries.delete(entry);
  }

  emit(argument: Argument): void {
    for (const entry of [...this.#entries]) {
      try {
        if (this.#entries.has(entry)) entry.listener(argument);
      } catch (error) {
        this.#environment.reportError(error);
      }
    }
  }
}
