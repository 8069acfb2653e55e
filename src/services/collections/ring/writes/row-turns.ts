import type { StoreTransaction } from '../../support/store.ts';

const turns = new WeakMap<StoreTransaction, RowTurns>();

/**
 * Orders the changes of rows that one transaction makes at the same time, as in `Promise.all`. Each reads, then writes;
 * the ring guards those reads against other transactions only. Optimistic, so that unrelated changes read in parallel,
 * and the function of an update can change other rows.
 */
export class RowTurns {
  /** By the name of a row or a unique value, the number of the last change that wrote it. */
  readonly #written = new Map<string, number>();
  #count = 0;

  static of(tx: StoreTransaction): RowTurns {
    const own = turns.get(tx) ?? new RowTurns();
    turns.set(tx, own);
    return own;
  }

  /**
   * Called before a change reads. The result is called right before it writes these names; it returns false if another
   * change has written one of them meanwhile, so that this one has to read again.
   */
  begin(): (names: readonly string[]) => boolean {
    const since = this.#count;
    return names => {
      if (names.some(name => (this.#written.get(name) ?? 0) > since)) return false;
      this.#count += 1;
      for (const name of names) this.#written.set(name, this.#count);
      return true;
    };
  }
}
