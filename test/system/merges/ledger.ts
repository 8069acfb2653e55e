/*
 * The checker of merges. It knows what people have written and what they had seen, and nothing of how a merge works.
 */

/** A key, a field of a row, or whatever else holds one value at a time. */
type Cell = string;

interface Change {
  readonly cell: Cell;
  /** Unique. Null for a deletion. */
  readonly token: string | null;
  /** What the writer has read in the cell, in any attempt; null for nothing. */
  readonly seen: Set<string | null>;
  isConfirmed: boolean;
}

/** What is left when everybody has met. */
export interface Outcome {
  /** The tokens that a cell holds: one, none, or all versions of a file. */
  readonly cells: ReadonlyMap<Cell, readonly string[]>;
  /** All values of all listed conflicts, as text. */
  readonly listed: string;
  /** Whether the list has a deletion of this cell. */
  isDeletionListed(cell: Cell): boolean;
}

export class Ledger {
  readonly #changes: Change[] = [];
  /** All that hooks have been given, as text. */
  #hooked = '';
  readonly #sums = new Map<Cell, { least: number; most: number }>();
  #count = 0;

  get confirmedCount(): number {
    return this.#changes.filter(({ isConfirmed }) => isConfirmed).length;
  }

  newToken(): string {
    return `<${++this.#count}>`;
  }

  /** Runs a write. `work` reports each cell that it writes, with the token that it has read there. */
  async write(
    work: (wrote: (cell: Cell, seen: unknown, token: string | null) => void) => Promise<unknown>,
  ): Promise<void> {
    const own = new Map<Cell, Change>();
    await work((cell, seen, token) => {
      const change = own.get(cell) ?? { cell, token, seen: new Set(), isConfirmed: false };
      if (!own.has(cell)) this.#changes.push(change);
      own
        .set(cell, change)
        .get(cell)!
        .seen.add(typeof seen === 'string' ? seen : null);
    });
    for (const change of own.values()) change.isConfirmed = true;
  }

  /** Runs a write that adds these amounts. If it fails, it may or may not have added them. */
  async add(amounts: Readonly<Record<Cell, number>>, work: () => Promise<unknown>): Promise<void> {
    const move = (isDone: boolean): void => {
      for (const [cell, amount] of Object.entries(amounts)) {
        const sum = this.#sums.get(cell) ?? { least: 0, most: 0 };
        sum[amount > 0 === isDone ? 'least' : 'most'] += amount;
        this.#sums.set(cell, sum);
      }
    };
    move(false);
    await work();
    move(true);
  }

  onHook(values: unknown): void {
    this.#hooked += JSON.stringify(values);
  }

  /** The confirmed changes that are not in the data, were not overwritten by a writer who saw them, and are not listed. */
  lost(outcome: Outcome): string[] {
    const { cells, listed } = outcome;
    const firstOf = (token: string | null): string | null => {
      const seen = [...(this.#changes.find(one => one.token === token)?.seen ?? [])].at(-1);
      return token && seen ? firstOf(seen) : token;
    };
    const isKept = (change: Change): boolean => {
      const { cell, token } = change;
      const held = cells.get(cell) ?? [];
      // A deletion does not concern a value that was created independently of the one that it has deleted.
      const isBack = (): boolean =>
        held.some(one => [...change.seen].some(seen => firstOf(seen) === firstOf(one)));
      if (token === null ? !isBack() || outcome.isDeletionListed(cell) : held.includes(token)) {
        return true;
      }
      if (token !== null && (listed.includes(token) || this.#hooked.includes(token))) return true;
      const later = this.#changes.slice(this.#changes.indexOf(change) + 1);
      return later.some(other => other.cell === cell && other.seen.has(token) && isKept(other));
    };
    return this.#changes
      .filter(change => change.isConfirmed && !isKept(change))
      .map(
        ({ cell, token }) =>
          `${token ?? 'the deletion'} of ${cell} is lost: it has ${cells.get(cell)?.join() || 'nothing'}`,
      );
  }

  /** The sums that differ from what was added. */
  inexact(found: Readonly<Record<Cell, unknown>>): string[] {
    return [...this.#sums].flatMap(([cell, { least, most }]) => {
      const sum = Number(found[cell] ?? 0);
      return sum >= least && sum <= most ? [] : `${cell} is ${sum}, expected ${least} to ${most}`;
    });
  }
}
