import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { TabRing } from '../../../../src/elements/index.ts';
import { sleep } from '../../../support/promises.ts';
import { BANK, long } from '../../../support/scale.ts';
import { BUSY_LINKS } from './demo-links.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';

/** Replicas of tabs that were killed last may have to come back first; a lock that is left lasts for ever. */
const WRITE_MS = 30_000;
const TOTAL = 800;

function pathOf(network: string): string {
  return `/demo/bank/?network=${network}&automatic&${BUSY_LINKS}`;
}

interface Reading {
  readonly total: number;
  readonly isAlarmed: boolean;
  readonly said: string;
  readonly transferCount: number;
}

/** What the page shows; null while it has not read yet. */
function reading(tab: Tab): Promise<Reading | null> {
  return tab.evaluate(() => {
    const text = (id: string): string => document.getElementById(id)?.textContent ?? '';
    const total = Number.parseInt(text('total'), 10);
    if (Number.isNaN(total)) return null;
    const isAlarmed = document.getElementById('alarm')?.hidden !== true;
    const said = `${text('reads')}; ${text('wrong-totals')}; ${text('said')}; ${text('reading')}`;
    return { total, isAlarmed, said, transferCount: Number(text('transfers')) };
  });
}

async function openBank(browser: TabBrowser, network: string): Promise<Tab> {
  const tab = await browser.openTab(pathOf(network));
  await untilRead(tab);
  return tab;
}

async function untilRead(tab: Tab): Promise<void> {
  await tab.waitFor(() => /^\d+$/.test(document.getElementById('total')?.textContent ?? ''), {
    what: `${tab.name} has read all accounts`,
    timeoutMs: 30_000,
    state: () => {
      const snapshot = document.querySelector<TabRing>('tab-ring')?.ring?.snapshot();
      return {
        reading: document.getElementById('reading')?.textContent,
        said: document.getElementById('said')?.textContent,
        status: snapshot?.status,
        suspected: snapshot?.suspected,
        replicas: snapshot?.replicas,
        counters: snapshot?.counters,
      };
    },
  });
}

async function assertRight(tab: Tab): Promise<Reading> {
  const shown = await reading(tab);
  assert.ok(shown, `${tab.name} has read`);
  assert.equal(shown.total, TOTAL, `${tab.name}: ${shown.said}`);
  assert.equal(shown.isAlarmed, false, `${tab.name}: ${shown.said}`);
  return shown;
}

/**
 * One more transaction, which writes all accounts as they are: with nobody else at work it commits soon,
 * unless something has stayed locked. Resolves to the total that it has read.
 */
function writeAll(tab: Tab): Promise<number> {
  return tab.evaluate(async timeoutMs => {
    const { ring } = document.querySelector('tab-ring') as TabRing;
    const keys = ['Ada', 'Ben', 'Cleo', 'Dina', 'Emil', 'Fay', 'Gus', 'Hana'];
    if (!ring) throw new Error('this tab is not on the ring');
    return ring.transaction(
      async transaction => {
        const values = await transaction.getAll(keys.map(key => `account/${key}`));
        values.forEach((value, i) => transaction.put(`account/${keys[i]}`, value ?? null));
        return values.reduce<number>((sum, value) => sum + Number(value), 0);
      },
      { timeoutMs },
    );
  }, WRITE_MS);
}

async function stopTransfers(tabs: readonly Tab[]): Promise<void> {
  for (const tab of tabs) {
    await tab.evaluate(() => {
      const box = document.getElementById('automatic');
      if (box instanceof HTMLInputElement) box.checked = false;
    });
  }
}

/** Kills one tab after the other, and opens another for each, for as long as the bank is busy. */
async function killAndReopen(browser: TabBrowser, tabs: Tab[], network: string): Promise<void> {
  const opened: Promise<unknown>[] = [];
  const sinceMs = performance.now();
  for (let kill = 1; kill <= BANK.killCount; kill++) {
    const leftMs = sinceMs + (kill * BANK.busyMs) / (BANK.killCount + 1) - performance.now();
    await sleep(leftMs);
    const victim = tabs.shift()!;
    await assertRight(victim);
    await victim.kill();
    // The next one is killed in its time, however long this one takes to be back.
    opened.push(openBank(browser, network).then(tab => tabs.push(tab)));
  }
  await sleep(sinceMs + BANK.busyMs - performance.now());
  await Promise.all(opened);
}

/** The bank's page in real tabs that transfer all the time, while some are killed in the middle of it. */
describe('the bank', () => {
  it('has the same total in every tab at every read, while tabs transfer and are killed', () =>
    withBrowser({ isStill: true }, async browser => {
      const network = 'bank-test';
      const tabs = [await openBank(browser, network)];
      // One after the other: pages that load at once keep a small machine from all else.
      while (tabs.length < BANK.tabCount) tabs.push(await browser.openTab(pathOf(network)));
      await Promise.all(tabs.map(untilRead));
      await killAndReopen(browser, tabs, network);
      await stopTransfers(tabs);
      await Promise.all(tabs.map(untilRead));
      let transferCount = 0;
      for (const tab of tabs) transferCount += (await assertRight(tab)).transferCount;
      assert.ok(transferCount > 0, 'nothing was transferred');
      for (const tab of tabs) assert.equal(await writeAll(tab), TOTAL, tab.name);
      for (const tab of tabs) await assertRight(tab);
    }));

  it('takes no transfers while it has no ring', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/demo/bank/?network=none&signaling=http://127.0.0.1:9/');
      const address = tab.page.url();
      assert.equal(await tab.page.locator('#transfer button').isDisabled(), true);
      assert.equal(await tab.page.locator('#kill').isDisabled(), true);
      await tab.page.locator('#amount').press('Enter');
      await tab.page.getByRole('alert').waitFor();
      assert.equal(await tab.page.locator('#transfer button').isDisabled(), true);
      assert.equal(tab.page.url(), address);
    }));

  long(it)('survives the button that ends a tab in the middle of a commit', () =>
    withBrowser({}, async browser => {
      const network = 'bank-button-test';
      const tabs: Tab[] = [];
      for (let i = 0; i < 4; i++) tabs.push(await openBank(browser, network));
      const victim = tabs.shift()!;
      // A question would keep the tab on its page.
      victim.page.on('dialog', dialog => void dialog.dismiss());
      await victim.page.locator('#kill').click();
      await victim.page.waitForURL(/[?&]ended=/);
      await victim.page.getByRole('heading', { name: /killed in the middle/ }).waitFor();
      assert.equal(await victim.page.locator('ring-status').count(), 0);
      await stopTransfers(tabs);
      for (const tab of tabs) assert.equal(await writeAll(tab), TOTAL, tab.name);
      await victim.page.getByRole('link', { name: 'Open this tab again' }).click();
      await victim.waitFor(() => document.getElementById('total')?.textContent === '800', {
        timeoutMs: 30_000,
        state: () => document.body.innerText.slice(0, 600),
      });
      for (const tab of tabs) await assertRight(tab);
    }),
  );
});
