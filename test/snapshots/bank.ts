import { isRetryable, type Tabring } from '../../src/index.ts';
import type { Random } from '../../src/simulation/index.ts';
import { backUp, readSnapshotHeader } from '../../src/snapshots/index.ts';
import { codeOf } from '../../src/kit/errors.ts';
import { bytesOf, keysOf } from './world.ts';

type Account = { balance: number; turn: number; padding: string };
type Transfer = { from: number; to: number; amount: number };

const OPENING_BALANCE = 100;

/** Some accounts are large enough to stay on the disks of a storm. */
const paddingOf = (account: number): string => '-'.repeat(account % 2 === 0 ? 0 : 400);

/**
 * Transfers between accounts, and snapshots of them. Each transfer also writes a record of itself, and moves a marker
 * to a new key. So a snapshot shows any transaction that it has in part, and any deletion that it has missed.
 */
export class Bank {
  readonly counts = { transfers: 0, snapshots: 0, refusedSnapshots: 0 };
  readonly #accountCount: number;
  readonly #random: Random;
  readonly #confirmed: number[] = [];
  readonly #onConfirmed = new Set<(number: number) => void>();
  #begunCount = 0;

  constructor(accountCount: number, random: Random) {
    this.#accountCount = accountCount;
    this.#random = random;
  }

  async open(ring: Tabring): Promise<void> {
    await ring.transaction(tx => {
      for (let i = 0; i < this.#accountCount; i++) {
        tx.put(`account/${i}`, { balance: OPENING_BALANCE, turn: 0, padding: paddingOf(i) });
        tx.put(`marker/${i}/0`, true);
      }
    });
  }

  /** Resolves to whether the transfer was confirmed. */
  async transfer(ring: Tabring): Promise<boolean> {
    const number = this.#begunCount++;
    const from = this.#random.below(this.#accountCount);
    const to = (from + 1 + this.#random.below(this.#accountCount - 1)) % this.#accountCount;
    const amount = 1 + this.#random.below(9);
    try {
      await ring.transaction(async tx => {
        const keys = [`account/${from}`, `account/${to}`] as const;
        const [a, b] = (await Promise.all(keys.map(key => tx.get(key)))) as [Account, Account];
        tx.put(keys[0], { ...a, balance: a.balance - amount, turn: a.turn + 1 });
        tx.put(keys[1], { ...b, balance: b.balance + amount });
        tx.delete(`marker/${from}/${a.turn}`);
        tx.put(`marker/${from}/${a.turn + 1}`, true);
        tx.put(`transfer/${number}`, { from, to, amount });
      });
    } catch (error) {
      if (!isExpected(error)) throw error;
      return false;
    }
    this.#confirmed.push(number);
    for (const listener of this.#onConfirmed) listener(number);
    this.counts.transfers += 1;
    return true;
  }

  /** Takes a snapshot, and rejects if it is wrong. Resolves to false if the ring refused to make one. */
  async check(ring: Tabring, timeoutMs = 30_000): Promise<boolean> {
    // By the coordinator's clock, as the instant of the snapshot is.
    const confirmedMs = new Map(this.#confirmed.map(number => [number, -Infinity]));
    const note = (number: number): void => void confirmedMs.set(number, ring.environment.wallMs());
    this.#onConfirmed.add(note);
    let begunCount = Infinity;
    const onProgress = (): void => void (begunCount = Math.min(begunCount, this.#begunCount));
    let bytes: Uint8Array;
    try {
      bytes = await bytesOf(backUp(ring, { onProgress, timeoutMs }));
    } catch (error) {
      if (!isExpected(error)) throw error;
      this.counts.refusedSnapshots += 1;
      return false;
    } finally {
      this.#onConfirmed.delete(note);
    }
    this.counts.snapshots += 1;
    const { takenAtMs } = await readSnapshotHeader(bytes);
    const confirmed = [...confirmedMs].flatMap(([number, atMs]) =>
      atMs < takenAtMs ? number : [],
    );
    const [fault] = this.#faultsOf(await keysOf(bytes), confirmed, begunCount);
    if (fault !== undefined) throw new Error(`a snapshot is wrong: ${fault}`);
    return true;
  }

  *#faultsOf(keys: Map<string, unknown>, confirmed: number[], begunCount: number) {
    for (const number of confirmed) {
      if (!keys.has(`transfer/${number}`)) yield `it lacks the confirmed transfer ${number}`;
    }
    const transfers = [...keys].filter(([key]) => key.startsWith('transfer/'));
    for (const [key] of transfers) {
      if (Number(key.split('/')[1]) >= begunCount) yield `it has the later ${key}`;
    }
    for (let i = 0; i < this.#accountCount; i++) {
      const wanted = { balance: OPENING_BALANCE, turn: 0, padding: paddingOf(i) };
      for (const { from, to, amount } of transfers.map(([, value]) => value as Transfer)) {
        if (from === i) wanted.turn += 1;
        wanted.balance += to === i ? amount : from === i ? -amount : 0;
      }
      const { balance, turn, padding } = (keys.get(`account/${i}`) ?? {}) as Partial<Account>;
      if (balance !== wanted.balance || turn !== wanted.turn || padding !== wanted.padding) {
        yield `account ${i} has ${balance} after ${turn} turns, but its transfers give ${wanted.balance} after ${wanted.turn}`;
      }
      const markers = [...keys.keys()].filter(key => key.startsWith(`marker/${i}/`)).join();
      if (markers !== `marker/${i}/${wanted.turn}`) yield `account ${i} has the markers ${markers}`;
    }
  }
}

function isExpected(error: unknown): boolean {
  return isRetryable(error) || codeOf(error) === 'left';
}
