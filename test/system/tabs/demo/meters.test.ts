import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { assertAccessible } from '../accessible.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';

const WAIT = { timeoutMs: 60_000 } as const;

/** Opens the page without its automatic readings, so that the test knows every reading. */
async function openMeters(browser: TabBrowser): Promise<Tab> {
  const tab = await browser.openTab('/demo/meters/?network=meters&idle');
  await tab.waitFor(() => document.querySelector('#readings li') !== null, WAIT);
  return tab;
}

function untilShown(tab: Tab, selector: string, pattern: RegExp): Promise<unknown> {
  return tab.page
    .locator(selector)
    .filter({ hasText: pattern })
    .first()
    .waitFor({ timeout: WAIT.timeoutMs });
}

async function numbersIn(tab: Tab, selector: string): Promise<number[]> {
  const text = (await tab.page.locator(selector).innerText()).replaceAll(',', '');
  return Array.from(text.matchAll(/\d+/g), Number);
}

describe('the meters page', () => {
  it('bills every stored reading once through a flood, a crash, a bad reading and a kill', () =>
    withBrowser({ profile: true }, async browser => {
      const [watcher, crashing] = [await openMeters(browser), await openMeters(browser)];
      await untilShown(crashing, '#readings', /this tab/);

      await watcher.page.click('#flood');
      await untilShown(watcher, '#flood-result', /stored/);
      await crashing.kill();
      await watcher.page.click('#bad');
      await untilShown(watcher, '#dead', /3 attempts: a reading must not be negative/);
      await untilShown(watcher, '#flood-result', /Done/);
      const [stored = 0, dropped = 0] = await numbersIn(watcher, '#flood-result');
      assert.ok(stored > 0 && dropped > 0, `${stored} stored, ${dropped} dropped`);
      assert.equal(stored + dropped, 24_000);
      const total = stored.toLocaleString('en');
      await untilShown(watcher, '#bills', new RegExp(`\\b${total} done\\s+0 waiting`));
      await untilShown(watcher, 'tfoot', new RegExp(`All\\s+${total}\\s+${total}\\s+0\\s*$`));
      await assertAccessible(watcher.page, 'after a flood');
      await watcher.page.getByRole('button', { name: 'Discard' }).click();
      await untilShown(watcher, '#dead', /None/);

      // The killed tab sends six readings of 10 Wh. Those that were stored are billed once.
      const killed = await openMeters(browser);
      await untilShown(killed, '#readings', /this tab/);
      await killed.page.click('#kill');
      await untilShown(killed, '#ended', /was killed/);
      await untilShown(watcher, '#readings', /0 waiting(\s+Lane \d\s+this tab){4}/);
      const [done = 0] = await numbersIn(watcher, '#readings');
      assert.ok(done > stored && done <= stored + 6, `${done} done after ${stored}`);
      const sum = (stored + 10 * (done - stored)).toLocaleString('en');
      await untilShown(watcher, 'tfoot', new RegExp(`All\\s+${sum}\\s+${sum}\\s+0\\s*$`));
    }));
});
