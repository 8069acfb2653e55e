import type { StoredRow } from '../../../model/index-entry.ts';
import type { Table } from '../copy/table.ts';

/** What the tab had when a write was called. */
export interface CallMoment {
  /** See `Meta`. Undefined until the page has read its outbox. */
  settled: number | undefined;
  /** By their tables and keys: the committed rows that have been replaced since. */
  readonly former: Map<Table, Map<string, StoredRow | undefined>>;
}

/**
 * Keeps the state that the author of a write saw, until that write has had its first run.
 *
 * A write can wait for seconds behind an earlier call that is refreshing the copy. Views show its value meanwhile, so its
 * author sees nothing of another person's change that arrives then. The first run alone would take that change as seen.
 */
export class CallMoments {
  /** With the number of the calls that still wait. Calls share a moment while nothing has changed. */
  readonly #open = new Map<CallMoment, number>();
  #latest: CallMoment | undefined;

  /** The lowest `settled` of the waiting calls. */
  get settled(): number {
    return Math.min(...Array.from(this.#open.keys(), ({ settled }) => settled ?? 0));
  }

  /** Runs a call with its moment. */
  async during<T>(
    settled: number | undefined,
    call: (moment: CallMoment) => Promise<T>,
  ): Promise<T> {
    const moment =
      this.#latest && this.#latest.settled === settled
        ? this.#latest
        : { settled, former: new Map() };
    this.#latest = moment;
    this.#open.set(moment, (this.#open.get(moment) ?? 0) + 1);

    try {
      return await call(moment);
    } finally {
      const count = (this.#open.get(moment) ?? 1) - 1;
      if (count > 0) this.#open.set(moment, count);
      else this.#open.delete(moment);
    }
  }

  /** The page has read its outbox. A call from before the first reading has the rows of that reading, and so its position. */
  onRead(settled: number): void {
    for (const moment of this.#open.keys()) moment.settled ??= settled;
  }

  /** Called before a table replaces this committed row. */
  onReplace(table: Table, key: string, row: StoredRow | undefined): void {
    this.#latest = undefined;
    for (const { former } of this.#open.keys()) {
      const rows = former.get(table) ?? new Map<string, StoredRow | undefined>();
      former.set(table, rows);
      if (!rows.has(key)) rows.set(key, row);
    }
  }
}
