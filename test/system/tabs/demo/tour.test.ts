import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { withBrowser, type Tab } from '../harness.ts';

/** What a phone's browser leaves for the page. */
const PHONE = { width: 390, height: 664 };

const TIMEOUT_MS = 90_000;

declare const narrated: string[];

/** Runs in the page. Keeps every line, because the next event may replace one before the test sees it. */
function recordNarration(): void {
  const line = document.querySelector('#narration')!;
  Object.assign(window, { narrated: [line.textContent] });
  new MutationObserver(() => narrated.push(line.textContent)).observe(line, { childList: true });
}

/** Runs in the page. Stores how many iframes have heard `pagehide` when the page itself does. */
function countEndedFrames(): void {
  let count = 0;
  for (const { contentWindow } of document.querySelectorAll('iframe')) {
    contentWindow!.addEventListener('pagehide', () => count++);
  }
  addEventListener('pagehide', () => sessionStorage.setItem('ended frames', String(count)));
}

async function untilNarrated(tab: Tab, text: string): Promise<void> {
  await tab.waitFor(wanted => narrated.some(line => line.includes(wanted)), {
    arg: text,
    what: text,
    timeoutMs: TIMEOUT_MS,
    state: () => narrated,
  });
}

async function pressNext(page: Page): Promise<void> {
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
}

async function assertOnFirstScreen(page: Page, selector: string): Promise<void> {
  const { bottom, right } = await page.locator(selector).evaluate(element => {
    const box = element.getBoundingClientRect();
    return { bottom: box.bottom + scrollY, right: box.right };
  });
  assert.ok(
    bottom <= PHONE.height && right <= PHONE.width,
    `${selector} ends at ${right}, ${bottom}`,
  );
}

describe('the three buttons of the first page', () => {
  it('add peers, commit among them and repair a crash, by keyboard on a phone; a reload blocks no data', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/index.html?network=tour');
      const { page } = tab;
      page.setDefaultTimeout(TIMEOUT_MS);
      await page.setViewportSize(PHONE);
      await page.emulateMedia({ reducedMotion: 'reduce' }); // Animations cost processor time.
      await tab.evaluate(recordNarration);
      await untilNarrated(tab, 'This tab is the peer');
      const title = await page.title();

      await page.locator('header nav a').last().focus();
      await pressNext(page);
      await untilNarrated(tab, 'run in this tab, and share the replicas');
      for (const part of ['.tour', 'ring-view svg.ring']) await assertOnFirstScreen(page, part);

      await pressNext(page);
      await untilNarrated(tab, 'committed on 4 peers');
      await page.locator('ring-transaction [part=peer]').nth(3).waitFor();
      const written = await tab.evaluate(() =>
        document.querySelector('tab-ring')!.ring!.get('greeting'),
      );
      assert.match(written as string, /^hello at/);

      await pressNext(page);
      await untilNarrated(tab, 'Repaired: “greeting” has all 4 replicas, on 3 peers');
      assert.equal(await page.locator('iframe').count(), 2);

      // The reload ends all three peers. Among many keys, some had their majority on the added ones.
      await tab.evaluate(countEndedFrames);
      await page.reload();
      await page.locator('#tour-write[aria-disabled=false]').waitFor();
      const ended = await tab.evaluate(() => sessionStorage.getItem('ended frames'));
      assert.equal(ended, '2', 'the added peers end before the browser destroys any frame');
      const read = await tab.evaluate(() =>
        document.querySelector('tab-ring')!.ring!.transaction(
          transaction => {
            for (let i = 0; i < 16; i++) transaction.put(`key ${i}`, i);
            return transaction.get('greeting');
          },
          { timeoutMs: 60_000 },
        ),
      );
      assert.equal(read, written);
      assert.equal(await page.title(), title, 'the tab runs its own peer again');
    }));
});

describe('the three buttons of the bank', () => {
  it('add peers, commit a transfer among them and repair a crash; the total stays', () =>
    withBrowser({}, async browser => {
      const tab = await browser.openTab('/demo/bank/?network=tour');
      const { page } = tab;
      page.setDefaultTimeout(TIMEOUT_MS);
      await page.emulateMedia({ reducedMotion: 'reduce' });
      await tab.evaluate(recordNarration);

      await page.getByRole('button', { name: 'Add 3 peers' }).click();
      await untilNarrated(tab, 'run in this tab, and share the replicas');
      await page.locator('#tour-write').click();
      await untilNarrated(tab, 'A transfer of 10 from Hana to Ada committed on 4 peers');
      await page.locator('#tour-crash').click();
      await untilNarrated(tab, 'Repaired: “account/Ada” has all 4 replicas, on 3 peers');

      const balances = await tab.evaluate(() =>
        document
          .querySelector('tab-ring')!
          .ring!.transaction(transaction => transaction.getAll(['account/Ada', 'account/Hana'])),
      );
      assert.deepEqual(balances, [110, 90]);
      assert.equal(await page.locator('#total').textContent(), '800');
      assert.ok(await page.locator('#alarm').isHidden(), 'no read has seen another total');
    }));
});
