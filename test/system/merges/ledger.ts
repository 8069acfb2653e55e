/*
 * The checker of merges. It knows what people have written and what they had seen, and nothing of how a merge works.
 */

/** A key, a field of a row, or whatever else holds one value at a time. */
type Cell = string;

/** Who has written, in which network, and when the write ended. */
export type Place = { readonly who: string; readonly lineage: string; readonly atMs: number };

export interface Change {
  readonly cell: Cell;
  /** Unique. Null for a deletion. */
  readonly token: string | null;
  /** What the writer has read in the cell, in any attempt; null for nothing. */
  readonly seen: Set<string | null>;
  isConfirmed: boolean;
  place: Place;
}

/** What is left when everybody has met. */
export interface Outcome {
  /** The tokens that a cell holds: one, none, or all versions of a file. */
  readonly cells: ReadonlyMap<Cell, readonly string[]>;
  /** All values of all listed conflicts, as text. */
  readonly listed: string;
  /** Whether the list has a value that lacks this cell, and has lost for that reason. */
  isDeletionListed(cell: Cell): boolean;
}

export class Ledger {
  readonly #changes: Change[] = [];
  /** The values that people have decided against, as text. */
  #dismissed = '';
  /** The values that people have decided for. That overrules a deletion. */
  readonly #wanted = new Set<string>();
  readonly #sums = new Map<Cell, { least: number; most: number }>();
  readonly #log: (who: string, text: string) => void;
  #count = 0;

  constructor(log: (who: string, text: string) => void) {
    this.#log = log;
  }

  get confirmedCount(): number {
    return this.#changes.filter(({ isConfirmed }) => isConfirmed).length;
  }

  newToken(): string {
    return `<${++this.#count}>`;
  }

  /** Runs a write. `work` reports each cell that it writes, with the token that it has read there. */
  async write(
    work: (wrote: (cell: Cell, seen: unknown, token: string | null) => void) => Promise<unknown>,
    where: () => Place,
  ): Promise<void> {
    const own = new Map<Cell, Change>();
    await work((cell, seen, token) => {
      const begun = { cell, token, isConfirmed: false, place: where() };
      const change: Change = own.get(cell) ?? { ...begun, seen: new Set() };
      if (!own.has(cell)) this.#changes.push(change);
      own.set(cell, change);
      this.#log(change.place.who, `${cell}: ${String(seen)} becomes ${token}`);
      change.seen.add(typeof seen === 'string' ? seen : null);
    });
    for (const change of own.values()) Object.assign(change, { isConfirmed: true, place: where() });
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

  /** A person has seen both values of a key or a row, and wants `chosen`. What only `rejected` has may then go. */
  onChoice(chosen: unknown, rejected: unknown): void {
    const tokensOf = (value: unknown): string[] =>
      JSON.stringify(value ?? '').match(/<\d+>/g) ?? [];
    this.#dismissed += tokensOf(rejected).filter(token => !tokensOf(chosen).includes(token));
    for (const token of tokensOf(chosen)) {
      if (!tokensOf(rejected).includes(token)) this.#wanted.add(token);
    }
  }

  /**
   * The confirmed changes that are not in the data, were not overwritten by a writer who saw them, and are not listed.
   * `isElsewhere`: whether a change counts as kept all the same.
   */
  lost(outcome: Outcome, isElsewhere: (change: Change) => boolean): string[] {
    const { cells, listed } = outcome;
    /** The token, and those that it has replaced one after the other. */
    const ancestryOf = (token: string | null): string[] => {
      const seen = [...(this.#changes.find(one => one.token === token)?.seen ?? [])].at(-1);
      return token ? [token, ...ancestryOf(seen ?? null)] : [];
    };
    const isKept = (change: Change): boolean => {
      const { cell, token } = change;
      const held = cells.get(cell) ?? [];
      // A deletion does not concern a value that was created independently of the one that it has deleted.
      const isBack = (): boolean =>
        held
          .map(ancestryOf)
          .some(
            line =>
              !line.some(one => this.#wanted.has(one)) &&
              [...change.seen].some(seen => ancestryOf(seen).at(-1) === line.at(-1)),
          );
      if (token === null ? !isBack() || outcome.isDeletionListed(cell) : held.includes(token)) {
        return true;
      }
      if (token && (listed.includes(token) || this.#dismissed.includes(token))) return true;
      // A writer that has seen a token in its last attempt may have begun before the token was written.
      const later = this.#changes.slice(token ? 0 : this.#changes.indexOf(change) + 1);
      const isOverwritten = later.some(
        other => other !== change && other.cell === cell && other.seen.has(token) && isKept(other),
      );
      return isOverwritten || isElsewhere(change);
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
