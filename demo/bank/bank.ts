import type { Tabring, Transaction } from 'tabring';

export const ACCOUNTS = ['Ada', 'Ben', 'Cleo', 'Dina', 'Emil', 'Fay', 'Gus', 'Hana'] as const;

/** The first balance of every account. */
const OPENING_BALANCE = 100;

/** Transfers keep the total: every read of all accounts must find this sum. */
export const TOTAL = ACCOUNTS.length * OPENING_BALANCE;

export type Account = (typeof ACCOUNTS)[number];

export interface Transfer {
  readonly from: Account;
  readonly to: Account;
  readonly amount: number;
}

/** Accounts stored on the ring. Each method runs one transaction, and rejects if it fails. */
export class Bank {
  readonly #ring: Tabring;

  constructor(ring: Tabring) {
    this.#ring = ring;
  }

  /** Gives every account its first balance, unless another tab has already done so. */
  open(): Promise<void> {
    return this.#ring.transaction(async transaction => {
      const values = await transaction.getAll(ACCOUNTS.map(keyOf));
      if (values.some(value => value !== undefined)) return;
      for (const account of ACCOUNTS) transaction.put(keyOf(account), OPENING_BALANCE);
    });
  }

  /** All balances as they were at one moment, in the order of the accounts. */
  balances(): Promise<number[]> {
    return this.#ring.transaction(transaction => read(transaction, ACCOUNTS));
  }

  /**
   * Resolves to false when the account has too little money. `onCommit` is called before each attempt to commit.
   */
  transfer({ from, to, amount }: Transfer, onCommit?: () => void): Promise<boolean> {
    return this.#ring.transaction(async transaction => {
      const [has = 0, gets = 0] = await read(transaction, [from, to]);
      if (has < amount) return false;
      transaction.put(keyOf(from), has - amount);
      transaction.put(keyOf(to), gets + amount);
      onCommit?.();
      return true;
    });
  }
}

async function read(transaction: Transaction, accounts: readonly Account[]): Promise<number[]> {
  const values = await transaction.getAll(accounts.map(keyOf));
  // Another page on this network may have stored something else under the key.
  return values.map(value => (typeof value === 'number' ? value : 0));
}

export function keyOf(account: Account): string {
  return `account/${account}`;
}
