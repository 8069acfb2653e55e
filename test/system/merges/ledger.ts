/*
 * The checker of merges. It knows what people have written and what they had seen, and nothing of how a merge works.
 */

/** A key, a field of a row, or whatever else holds one value at a time. */
type Cell = string;

/** Who has written, in which network, and when the write ended. */
export type Place = { readonly who: string; readonly lineage: string; readonly atMs: number };

interface Change {
  readonly cell: Cell;
  /** Unique. Null for a deletion. */
  readonly token: string | null;
  /** What the writer has read in the cell, in any attempt; null for nothing. */
  readonly seen: Set<string | null>;
  isConfirmed: boolean;
  place: Place;
  /** All changes of the same write. */
  readonly write: ReadonlyMap<Cell, Change>;
}

/** What is left when everybody has met. */
export interface Outcome {
  /** The tokens that a cell holds: one, none, or all versions of a file. */
  readonly cells: ReadonlyMap<Cell, readonly string[]>;
  /** All values of all listed conflicts, as text. */
  readonly listed: string;
  /** The tokens that have lost in these conflicts. A listed row also has the fields on which both sides agreed. */
  readonly losers: readonly string[];
  /** What the listed values have in this cell, if they have lost for that reason: a token, or null for nothing. */
  losersOf(cell: Cell): (string | null)[];
}

/** An addition to sums. If it has failed, it may or may not have added its amounts. */
type Addition = { readonly amounts: Readonly<Record<Cell, number>>; confirmedIn: string | null };

/** What a restore has brought back, and whether a lineage descends from it; undefined for a later founder's. */
export interface Restored {
  readonly outcome: Outcome;
  readonly sums: Readonly<Record<Cell, unknown>>;
  isCurrent(lineage: string): boolean | undefined;
}

export class Ledger {
  /** The rows that people have brought back, although the list said that their children stay deleted. */
  readonly restoredAlone = new Set<unknown>();
  readonly #changes: Change[] = [];
  /** The keys and rows about which people have decided. */
  readonly #chosen = new Set<string>();
  /** The values that people have decided against, as text. */
  #dismissed = '';
  /** The values that people have decided for. That overrules a deletion. */
  readonly #wanted = new Set<string>();
  /** The deletions that people have seen in the list, and have decided against. */
  readonly #overruled = new Set<Change>();
  #additions: Addition[] = [];
  #restored: Restored | null = null;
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
      const begun = { cell, token, isConfirmed: false, place: where(), write: own };
      const change: Change = own.get(cell) ?? { ...begun, seen: new Set() };
      if (!own.has(cell)) this.#changes.push(change);
      own.set(cell, change);
      this.#log(change.place.who, `${cell}: ${String(seen)} becomes ${token}`);
      change.seen.add(typeof seen === 'string' ? seen : null);
    });
    for (const change of own.values()) Object.assign(change, { isConfirmed: true, place: where() });
  }

  /** Runs a write that adds these amounts. */
  async add(
    amounts: Addition['amounts'],
    work: () => Promise<unknown>,
    where: () => Place,
  ): Promise<void> {
    const addition: Addition = { amounts, confirmedIn: null };
    this.#additions.push(addition);
    await work();
    addition.confirmedIn = where().lineage;
  }

  /** From now on, only the restored data and the changes of its descendants count. */
  onRestore(restored: Restored): void {
    this.#restored = restored;
    this.#additions = [];
  }

  /** The changes that the latest restore has discarded, and that are in the data or in the list all the same. */
  revived(outcome: Outcome): string[] {
    return this.#changes
      .filter(change => this.#isDiscarded(change) && has(outcome, change))
      .map(({ cell, token }) => `${token} of ${cell} is back after the restore`);
  }

  #isDiscarded(change: Change): boolean {
    const isStale = change.isConfirmed && this.#isCurrent(change) === false;
    return isStale && !has(this.#restored!.outcome, change);
  }

  #isCurrent({ place }: Change): boolean | undefined {
    return this.#restored ? this.#restored.isCurrent(place.lineage) : true;
  }

  /** Whether the change has to be kept. */
  #counts(change: Change): boolean {
    const restored = this.#restored?.outcome;
    // A field that a listed row only repeats may have been overwritten before the backup.
    if (restored && has({ ...restored, listed: restored.losers.join() }, change)) return true;
    return change.isConfirmed && this.#isCurrent(change) === true;
  }

  /** A person has seen both values of a key or a row, and wants `chosen`. What only `rejected` has may then go. */
  onChoice(key: unknown, chosen: unknown, rejected: unknown): void {
    this.#chosen.add(String(key));
    const cellsIn = (value: unknown): Cell[] =>
      tokensOnlyIn(value, null).flatMap(
        one => this.#changes.find(({ token }) => token === one)?.cell ?? [],
      );
    const [before, after] = [cellsIn(rejected), cellsIn(chosen)];
    for (const change of this.#changes) {
      // A row that was deleted and inserted again is listed as a row that lacks its former fields.
      const isRestored = after.includes(change.cell) && !before.includes(change.cell);
      const isOfKey = rejected === undefined && subjectOf(change) === String(key);
      if ((isOfKey || isRestored) && change.token === null) this.#overruled.add(change);
    }
    this.#dismissed += tokensOnlyIn(rejected, chosen).join();
    for (const token of tokensOnlyIn(chosen, rejected)) this.#wanted.add(token);
  }

  /** The token, and those that it has replaced one after the other. */
  readonly #ancestryOf = (token: string | null): string[] => {
    const seen = [...(this.#changes.find(one => one.token === token)?.seen ?? [])].at(-1);
    return token ? [token, ...this.#ancestryOf(seen ?? null)] : [];
  };

  /**
   * The confirmed changes that are not in the data, although their writers had seen all other changes of their cells.
   * Listing such a change does not excuse it. Without `hasBases`, all changes of a row can conflict with each other.
   */
  unapplied({ cells }: Outcome, hasBases: boolean): string[] {
    const isAlone = (change: Change): boolean => {
      const row = this.#changes.filter(other => subjectOf(other) === subjectOf(change));
      const own = row.filter(({ write }) => write === change.write);
      const known = new Set(own.flatMap(({ seen }) => this.#ancestryOf([...seen].at(-1) ?? null)));
      // A deletion concerns the whole row, and so does a write that was cut off.
      const mayConflict = (other: Change): boolean =>
        other.cell === change.cell ||
        !hasBases ||
        [other, change].some(({ token, isConfirmed }) => token === null || !isConfirmed);
      const isKnown = ({ token, isConfirmed }: Change): boolean =>
        isConfirmed && token !== null && known.has(token);
      return row.every(other => own.includes(other) || isKnown(other) || !mayConflict(other));
    };
    const isApplied = ({ cell, token }: Change): boolean =>
      token === null ? !cells.has(cell) : cells.get(cell)?.includes(token) === true;
    return this.#changes
      .filter(change => this.#counts(change) && !isApplied(change))
      .filter(change => !this.#chosen.has(subjectOf(change)) && isAlone(change))
      .map(
        ({ cell, token }) =>
          `${token ?? 'the deletion'} of ${cell} had no rival, and is not applied`,
      );
  }

  /** The confirmed changes that are not in the data, were not overwritten by a writer who saw them, and are not listed. */
  lost(outcome: Outcome): string[] {
    const { cells, listed } = outcome;
    const ancestryOf = this.#ancestryOf;
    const isKept = (change: Change): boolean => {
      const { cell, token } = change;
      const held = cells.get(cell) ?? [];
      // A deletion does not concern a value that was created independently of the one that it has deleted.
      const isRelated = (other: string): boolean =>
        [...change.seen].some(seen => ancestryOf(seen).at(-1) === ancestryOf(other).at(-1));
      const isBack = (): boolean =>
        held.some(one => isRelated(one) && !ancestryOf(one).some(each => this.#wanted.has(each)));
      // A founder's row may have taken the free key. That row then stands for the deletion in the list.
      const isListed = (): boolean =>
        outcome.losersOf(cell).some(loser => loser === null || !isRelated(loser));
      if (token === null ? !isBack() || isListed() : held.includes(token)) return true;
      if (this.#overruled.has(change)) return true;
      if (token && (listed.includes(token) || this.#dismissed.includes(token))) return true;
      // A writer that has seen a token in its last attempt may have begun before the token was written.
      const later = this.#changes.slice(token ? 0 : this.#changes.indexOf(change) + 1);
      return later.some(
        other =>
          other !== change &&
          other.cell === cell &&
          other.seen.has(token) &&
          !this.#isDiscarded(other) &&
          isKept(other),
      );
    };
    return this.#changes
      .filter(change => this.#counts(change) && !isKept(change))
      .map(
        ({ cell, token }) =>
          `${token ?? 'the deletion'} of ${cell} is lost: it has ${cells.get(cell)?.join() || 'nothing'}`,
      );
  }

  /** The sums that differ from what was added. Those that are `listed` may be too low, but never too high. */
  inexact(found: Readonly<Record<Cell, unknown>>, listed: readonly unknown[] = []): string[] {
    const cells = new Set(this.#additions.flatMap(({ amounts }) => Object.keys(amounts)));
    return [...cells].flatMap(cell => {
      let least = Number(this.#restored?.sums[cell] ?? 0);
      let most = least;
      for (const { amounts, confirmedIn } of this.#additions) {
        const isDiscarded =
          confirmedIn !== null && this.#restored?.isCurrent(confirmedIn) === false;
        const amount = isDiscarded ? 0 : (amounts[cell] ?? 0);
        least += confirmedIn === null ? Math.min(0, amount) : amount;
        most += confirmedIn === null ? Math.max(0, amount) : amount;
      }
      const sum = Number(found[cell] ?? 0);
      const isRight = (sum >= least || listed.includes(cell)) && sum <= most;
      return isRight ? [] : `${cell} is ${sum}, expected ${least} to ${most}`;
    });
  }
}

/** The key, or the key of the row. */
function subjectOf({ cell }: Change): string {
  return cell.split('.')[0] ?? '';
}

/** Whether the change's value is in its cell, or in the list of conflicts. */
function has({ cells, listed }: Outcome, { cell, token }: Change): boolean {
  return token !== null && (cells.get(cell)?.includes(token) === true || listed.includes(token));
}

/** The tokens of a value that the other value lacks. */
export function tokensOnlyIn(value: unknown, other: unknown): string[] {
  const tokensOf = (one: unknown): string[] => JSON.stringify(one ?? '').match(/<\d+>/g) ?? [];
  return tokensOf(value).filter(token => !tokensOf(other).includes(token));
}
