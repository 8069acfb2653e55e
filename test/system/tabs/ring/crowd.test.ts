// Goal: a crowd of real browsers keeps its data. Method: people with their own storage transfer money all the time,
// while one after the other leaves for good and is replaced. Every third is killed. The next one leaves only when the
// replicas are on separate browsers again, so a busy machine makes the run slower, but never costs it a majority.
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { sleep } from '../../../support/promises.ts';
import { CROWD, long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import { openPeer, withServer } from '../rings.ts';

const PEOPLE_COUNT = 8;
const DEGREE = 6;
const SLOT_COUNT = 1_024;

const ACCOUNTS = ['ada', 'ben', 'cleo', 'dina', 'emil', 'fay', 'gus', 'hana'];
const BALANCE = 100;
const TOTAL = ACCOUNTS.length * BALANCE;

/** Only ends a run that hangs. */
const HANG_MS = 120_000;

/** What a page has done. */
type Till = {
  transferCount: number;
  /** The sums of all accounts that its committed transactions have read. */
  readonly totals: Set<number>;
};

declare global {
  interface Window {
    till: Till;
  }
}

function openAccounts(tab: Tab): Promise<void> {
  return tab.evaluate(
    ({ accounts, balance }) =>
      window.ring!.transaction(tx => {
        for (const account of accounts) tx.put(account, balance);
      }),
    { accounts: ACCOUNTS, balance: BALANCE },
  );
}

/** Makes the page transfer about once a second. An unexpected error is uncaught, which fails the test. */
function startTransfers(tab: Tab): Promise<void> {
  return tab.evaluate(accounts => {
    const till: Till = { transferCount: 0, totals: new Set() };
    window.till = till;

    void (async () => {
      while (window.ring!.status !== 'left') {
        const from = Math.floor(Math.random() * accounts.length);
        const to = (from + 1 + Math.floor(Math.random() * (accounts.length - 1))) % accounts.length;
        try {
          const total = await window.ring!.transaction(async tx => {
            const balances = (await tx.getAll(accounts)).map(Number);
            const amount = Math.ceil(balances[from]! / 4);
            tx.put(accounts[from]!, balances[from]! - amount);
            tx.put(accounts[to]!, balances[to]! + amount);
            return balances.reduce((sum, balance) => sum + balance);
          });
          till.totals.add(total);
          till.transferCount += 1;
        } catch (error) {
          // On a busy machine a repair can outlast the timeout. The total must hold whatever became of the call.
          const codes = ['timeout', 'conflict', 'no-majority', 'outcome-unknown'];
          if (!(error instanceof window.TabringError && codes.includes(error.code))) throw error;
        }
        await new Promise(resolve => setTimeout(resolve, 2_000 * Math.random()));
      }
    })();
  }, ACCOUNTS);
}

/** Waits until the page has made one more transfer, and checks all totals that it has seen. */
async function expectTransfer(tab: Tab): Promise<void> {
  const before = await tab.evaluate(() => window.till.transferCount);
  await tab.waitFor(count => window.till.transferCount > count, {
    arg: before,
    what: `${tab.name} transfers money`,
    timeoutMs: HANG_MS,
    state: () => window.ring?.missing,
  });
  assert.deepEqual(await tab.evaluate(() => [...window.till.totals]), [TOTAL], tab.name);
}

function cellsOf(tab: Tab): Promise<number> {
  return tab.evaluate(() => window.ring!.snapshot().replicas.activeCells);
}

/** Waits until all cells are active, and no browser has more than one of each slot. */
async function untilSeparate(tabs: readonly Tab[]): Promise<void> {
  const isSeparate = (counts: readonly number[]): boolean =>
    counts.every(count => count <= SLOT_COUNT) &&
    counts.reduce((sum, count) => sum + count) === DEGREE * SLOT_COUNT;

  const counts = await untilTrue(() => Promise.all(tabs.map(cellsOf)), isSeparate, HANG_MS);
  assert.ok(isSeparate(counts), `the replicas are not on separate browsers: ${counts.join()}`);
}

describe('a crowd of real browsers', () => {
  // test/system/turnover/turnover.sim.test.ts has the same turnover.
  long(it)('keeps the total of its accounts, and the last people can write', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const options = { ...withServer(lab), role: CROWD.role };
      const people: Tab[] = [];
      const arrive = async (): Promise<void> => {
        const tab = await openPeer(browser, options, await browser.newContext());
        if (people.length === 0) await openAccounts(tab);
        await startTransfers(tab);
        people.push(tab);
      };

      while (people.length < PEOPLE_COUNT) await arrive();
      await untilSeparate(people);

      for (let turn = 1; turn <= CROWD.departureCount; turn++) {
        const pace = sleep(CROWD.turnMs);

        // The oldest browser is an owner, and the senior, so each departure needs a repair.
        const oldest = people.shift()!;
        await expectTransfer(oldest);
        assert.ok((await cellsOf(oldest)) > 0, `${oldest.name} is no owner`);
        if (turn % 3 === 0) await oldest.kill();
        else await oldest.close();

        await expectTransfer(people[0]!);
        await arrive();
        await untilSeparate(people);
        await pace;
      }

      await Promise.all(people.map(expectTransfer));
    }),
  );
});
