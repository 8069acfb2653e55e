export const ACCOUNTS = [0, 1, 2, 3, 4, 5, 6, 7];

/** The number of rows in a page's live list. */
export const LIST_SIZE = 10;

export type Transfer = {
  /** New in each attempt of a transaction, so that one which commits twice leaves two rows. */
  readonly id: string;
  /** The same in all attempts. Names sort by the time of the call. */
  readonly name: string;
  readonly from: number;
  readonly to: number;
  readonly amount: number;
};

/** All data, as one transaction has read it. */
export interface Ledger {
  readonly transfers: readonly Transfer[];
  readonly balances: readonly number[];
}

/** Throws unless each of the `known` transfers exists, none exists twice, and the balances match. */
export function checkLedger({ transfers, balances }: Ledger, known: Iterable<string>): void {
  const names = new Set<string>();
  const expected = ACCOUNTS.map(() => 0);
  for (const { name, from, to, amount } of transfers) {
    if (names.has(name)) throw new Error(`the row ${name} exists twice`);
    names.add(name);
    expected[from]! -= amount;
    expected[to]! += amount;
  }
  const lost = [...known].filter(name => !names.has(name));
  if (lost.length > 0) {
    throw new Error(`rows are lost (${lost.length}): ${lost.slice(0, 10).join()}`);
  }
  if (balances.join() !== expected.join()) {
    throw new Error(`the balances are ${balances.join()}, but the rows give ${expected.join()}`);
  }
}

/** The names that a current live list shows. */
export function latestNames({ transfers }: Ledger): string[] {
  return transfers
    .map(({ name }) => name)
    .sort()
    .reverse()
    .slice(0, LIST_SIZE);
}
