import { messageOf, TabringError } from '../core/kernel/errors.ts';
import { assert } from '../core/kernel/machine.ts';

/**
 * A part of the library that is loaded once, when it is needed. It is a separate file if the application's bundler,
 * or its server, keeps it separate; in a single-file build it is available from the start.
 */
export class Part<Module> {
  readonly #import: () => Promise<Module>;
  readonly #listeners = new Set<(module: Module) => void>();
  #loading: Promise<Module> | null = null;
  #module: Module | null = null;

  /** `load` is a dynamic import with a literal path, so that bundlers find it. */
  constructor(load: () => Promise<Module>) {
    this.#import = load;
  }

  /** The part if it has been loaded; null before. */
  get loaded(): Module | null {
    return this.#module;
  }

  /** The part, which must have been loaded before. */
  use(): Module {
    assert(this.#module !== null, 'a part is loaded before it is used');
    return this.#module;
  }

  /** Loads the part. Rejects with `TabringError` `unreachable`; the next call tries again. */
  load(): Promise<Module> {
    this.#loading ??= this.#load();
    return this.#loading;
  }

  /** Calls back if the part arrives from now on. Returns a function that removes the listener. */
  onLoad(listener: (module: Module) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async #load(): Promise<Module> {
    try {
      this.#module = await imported(this.#import());
    } catch (error) {
      this.#loading = null;
      throw error;
    }
    for (const listener of [...this.#listeners]) listener(this.#module);
    return this.#module;
  }
}

/**
 * Every `import()` of the library passes through this function, which lint checks. An import fails offline, and after
 * a deploy has removed the file. The browser's `TypeError` has no code, so a caller could not tell that from a bug.
 * This rejects with `TabringError` `unreachable` instead.
 */
export function imported<Module>(loading: Promise<Module>): Promise<Module> {
  return loading.catch((cause: unknown) => {
    if (cause instanceof TabringError) throw cause; // It has passed through here before.

    throw new TabringError(
      'unreachable',
      `a file of tabring cannot be loaded: load the page again. Its server may have another release ` +
        `by now, or cannot be reached (${messageOf(cause)})`,
      { cause },
    );
  });
}
