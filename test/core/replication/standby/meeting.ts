import assert from 'node:assert/strict';
import { decode } from '../../../../src/core/kernel/codec.ts';
import { partitionKey } from '../../../../src/core/replication/content/sort-key.ts';
import type { CopyTable } from '../../../../src/core/replication/standby/copy-table.ts';
import { TabringError, type Tabring, type Transaction } from '../../../../src/index.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { untilWhole, World, type WorldOptions } from '../../../support/world.ts';

export const ACCOUNTS = ['a', 'b', 'c', 'd', 'e', 'f'].map(name => `account/${name}`);
const BALANCE = 100;

/** More than the owners send without being asked for values. */
const PADDING = 'x'.repeat(400);

type Account = { readonly balance: number; readonly padding: string };

export type Meeting = { readonly world: World; readonly rings: Tabring[]; readonly last: Tabring };

/** Members that have joined one after the other. The first four are the owners, and the last one has a current copy. */
export function meet(
  { count = 5, ...options }: WorldOptions & { readonly count?: number },
  test: (meeting: Meeting) => Promise<void>,
): Promise<void> {
  const world = new World({ degree: 4, ...options });
  const run = async (): Promise<void> => {
    const rings: Tabring[] = [];
    while (rings.length < count) {
      rings.push(await world.join());
      await world.sim.sleep(300);
    }
    await untilWhole(world.sim);
    const last = rings.at(-1)!;
    await untilCurrent(world, last);
    await test({ world, rings, last });
  };
  return world.sim.drive(run, { withinMs: 3_600_000 });
}

/** Waits until the ring's copy has all that was committed before the call. */
export function untilCurrent(world: World, ring: Tabring): Promise<void> {
  const { sim } = world;
  const fromMs = sim.nowMs;
  return world.until(() => {
    const standby = sim.tabOf(ring).peer?.keeper?.standby?.state;
    return standby?.isCurrent && standby.ageMs < sim.nowMs - fromMs;
  }, 60_000);
}

export function copyOf(world: World, ring: Tabring): CopyTable | null {
  return world.sim.tabOf(ring).peer?.keeper?.standby?.table ?? null;
}

export function openAccounts(ring: Tabring): Promise<void> {
  return ring.transaction(tx => {
    for (const key of ACCOUNTS) tx.put(key, { balance: BALANCE, padding: PADDING });
  });
}

/** Moves money, and counts the move in the same transaction. */
async function transfer(tx: Transaction, random: Random, counter: string): Promise<number> {
  const first = random.below(ACCOUNTS.length);
  const second = (first + 1 + random.below(ACCOUNTS.length - 1)) % ACCOUNTS.length;
  const keys = [ACCOUNTS[first]!, ACCOUNTS[second]!];
  const [accounts, count = 0] = await Promise.all([
    tx.getAll<Account>(keys),
    tx.get<number>(counter),
  ]);
  const amount = 1 + random.below(9);
  accounts.forEach((account, i) =>
    tx.put(keys[i]!, { balance: account!.balance + (i ? amount : -amount), padding: PADDING }),
  );
  tx.put(counter, count + 1);
  return count + 1;
}

export type Confirmed = { readonly counter: string; readonly count: number; readonly atMs: number };

/**
 * Writes until the tab is gone or `isOver`. Besides transfers, it makes commits that depend on others only by what they
 * have read: a key, or a range.
 */
export async function write(
  { sim }: World,
  ring: Tabring,
  { number, confirmed, isOver }: { number: number; confirmed: Confirmed[]; isOver: () => boolean },
): Promise<void> {
  const random = new Random(sim.random.below(2 ** 30));
  const counter = `moves/${number}`;
  const steps = [
    async () => {
      const count = await ring.transaction(tx => transfer(tx, random, counter));
      confirmed.push({ counter, count, atMs: sim.nowMs });
    },
    () => ring.partition('notes').put(`${number} ${sim.nowMs}`, 1),
    () => ring.transaction(async tx => tx.put('seen', (await tx.get('moves/0')) ?? 0)),
    () =>
      ring.transaction(async tx => {
        const { entries } = await tx.partition('notes').range({ limit: 1_000 });
        tx.put('noteCount', entries.length);
      }),
  ];
  while (sim.isOpen(ring) && !isOver()) {
    const step = steps[Math.max(0, random.below(6) - 2)]!;
    await sim.whileOpen(ring, step()).catch(async (error: unknown) => {
      if (!(error instanceof TabringError)) throw error;
      await sim.sleep(100);
    });
  }
}

type State = { get(key: string): unknown; readonly noteCount: number };

function isBalanced(state: State): boolean {
  const balances = ACCOUNTS.map(key => (state.get(key) as Account).balance);
  return balances.reduce((a, b) => a + b) === BALANCE * ACCOUNTS.length;
}

export function assertConsistent(state: State): void {
  assert.ok(isBalanced(state), 'a transfer is torn');
  const numberAt = (key: string): number => (state.get(key) as number | undefined) ?? 0;
  assert.ok(numberAt('seen') <= numberAt('moves/0'), 'a commit lacks the key that it has read');
  assert.ok(numberAt('noteCount') <= state.noteCount, 'a commit lacks rows that it has read');
}

export function stateOf({ items }: Pick<CopyTable, 'items'>): State {
  return {
    get: key => {
      const value = items.get(key)?.value;
      return value instanceof Uint8Array ? decode(value)?.value : undefined;
    },
    noteCount: items.sizeOf(partitionKey('notes')).count,
  };
}

export async function readState(ring: Tabring, others: readonly string[]): Promise<State> {
  const keys = [...ACCOUNTS, 'seen', 'noteCount', ...others];
  const values = await Promise.all(keys.map(key => ring.get(key)));
  const { rows: count } = await ring.partition('notes').size();
  return { get: key => values[keys.indexOf(key)], noteCount: count };
}
