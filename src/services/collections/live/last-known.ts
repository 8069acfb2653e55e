import { inMicrotask } from '../../../kit/microtask.ts';
import type { Outcome, Read } from '../support/backend.ts';

/** The outcomes of a live function's reads in this browser's replica or standby copy. Each is read once. */
export class LastKnown {
  readonly outcomes = new WeakMap<Read, Outcome>();
  /** The reads that no copy can answer. */
  readonly missing = new WeakSet<Read>();
  readonly #asked = new WeakSet<Read>();
  readonly #reads: () => Iterable<Read>;
  readonly #onRead: () => void;
  #isDue = false;

  constructor(reads: () => Iterable<Read>, onRead: () => void) {
    this.#reads = reads;
    this.#onRead = onRead;
  }

  /** Reads those that are new. A function may begin thousands in one task, so they are reported together. */
  update(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    inMicrotask(() => {
      this.#isDue = false;
      const added = [...this.#reads()].filter(read => !this.#asked.has(read));
      if (added.length > 0) void Promise.all(added.map(one => this.#read(one))).then(this.#onRead);
    });
  }

  async #read(read: Read): Promise<void> {
    this.#asked.add(read);
    try {
      const page = await read.context.use(rows => rows.lastKnown?.(read.query, read.window));
      if (page) this.outcomes.set(read, { page });
      else this.missing.add(read);
    } catch (error) {
      this.outcomes.set(read, { error });
    }
  }
}
