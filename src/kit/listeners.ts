import type { Environment } from '../index.ts';

export type Reporter = Pick<Environment, 'reportError'>;

/** Wraps a caller's callback, so that an error in it is reported and does not interrupt the service. */
export function guarded<Values extends unknown[]>(
  reporter: Reporter,
  callback: ((...values: Values) => unknown) | undefined,
): (...values: Values) => void {
  return (...values) => {
    try {
      callback?.(...values);
    } catch (error) {
      reporter.reportError(error);
    }
  };
}

/** Where the background errors of a service go: to `onError`, or without one to the environment. */
export function reporterOf(
  environment: Reporter,
  onError: ((error: unknown) => void) | undefined,
): Reporter {
  return onError ? { reportError: guarded(environment, onError) } : environment;
}

/** A set of listeners. One that throws is reported, and the others are still called. */
export class Listeners<Values extends unknown[] = []> {
  readonly #reporter: Reporter;
  readonly #entries = new Set<(...values: Values) => void>();

  constructor(reporter: Reporter) {
    this.#reporter = reporter;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns an unsubscribe function. A listener that is added twice is called twice. */
  add(listener: (...values: Values) => unknown): () => void {
    const entry = guarded(this.#reporter, listener);
    this.#entries.add(entry);
    return () => void this.#entries.delete(entry);
  }

  /** Skips the listeners that are added or removed meanwhile. */
  emit(...values: Values): void {
    for (const entry of [...this.#entries]) if (this.#entries.has(entry)) entry(...values);
  }

  clear(): void {
    this.#entries.clear();
  }
}
