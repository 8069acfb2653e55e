/** With more of them each takes longer, and all together no less. */
const AT_ONCE = 4;

/** A batch that is written in steps may report how many of its leading rows are written. */
type Write = (onProgress: (count: number) => void) => Promise<void>;

interface Batch {
  readonly keys: ReadonlySet<string>;
  readonly count: number;
  /** The number of its leading rows that are written. */
  writtenCount: number;
  state: 'open' | 'written' | 'failed';
  /** Resolves in any case. */
  end: Promise<void>;
}

/** Writes some batches at a time; those that have a key in common one after the other, in their order. */
export class Batches {
  readonly #onProgress: (count: number) => void;
  /** The first one that is not written, and all behind it. */
  readonly #begun: Batch[] = [];
  /** The rows of the batches before these. */
  #count = 0;
  #toldCount = 0;
  #failure: { readonly error: unknown } | undefined;

  constructor(onProgress: (count: number) => void) {
    this.#onProgress = onProgress;
  }

  /** Begins a batch as soon as there is a place for it. Throws what an earlier one has failed with, as `end` does. */
  async add(keys: readonly string[], write: Write): Promise<void> {
    for (let others = this.#inTheWay(keys); others.length > 0; others = this.#inTheWay(keys)) {
      await Promise.race(others.map(({ end }) => end));
    }
    if (this.#failure) return this.end();
    const batch: Batch = {
      keys: new Set(keys),
      count: keys.length,
      writtenCount: 0,
      state: 'open',
      end: Promise.resolve(),
    };
    this.#begun.push(batch);
    batch.end = this.#write(batch, write);
  }

  /** Resolves when all are written. Throws when one has failed, after all others that had begun are over. */
  async end(): Promise<void> {
    await Promise.all(this.#begun.map(({ end }) => end));
    if (this.#failure) throw this.#failure.error;
  }

  #inTheWay(keys: readonly string[]): Batch[] {
    const open = this.#begun.filter(({ state }) => state === 'open');
    if (open.length >= AT_ONCE) return open;
    return open.filter(other => keys.some(key => other.keys.has(key)));
  }

  async #write(batch: Batch, write: Write): Promise<void> {
    try {
      await write(count => {
        batch.writtenCount = count;
        this.#tell();
      });
      batch.state = 'written';
      this.#tell();
    } catch (error) {
      if (batch.state === 'open') batch.state = 'failed';
      this.#failure ??= { error };
    }
  }

  #tell(): void {
    while (this.#begun[0]?.state === 'written') {
      this.#count += this.#begun.shift()?.count ?? 0;
    }
    const count = this.#count + (this.#begun[0]?.writtenCount ?? 0);
    if (count <= this.#toldCount) return;
    this.#toldCount = count;
    this.#onProgress(count);
  }
}
