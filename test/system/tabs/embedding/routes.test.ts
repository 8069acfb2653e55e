import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { BLOCKS } from '../../../project/documentation/pages.ts';
import { Lab, withContext, type Tab, type TabBrowser } from '../harness.ts';
import type { Routes } from '../pages/routes.ts';

const PAGE = '/test/system/tabs/pages/routes.html';

let lab: Lab;
let browser: TabBrowser;

before(async () => {
  lab = await Lab.start();
  browser = await lab.launch();
});
after(() => lab.close());

function go(tab: Tab, route: Parameters<Routes['go']>[0]): Promise<void> {
  return tab.evaluate(given => window.routes.go(given), route);
}

function sees(tab: Tab, text: string): Promise<unknown> {
  return tab.waitFor(wanted => document.querySelector('main')?.textContent === wanted, {
    arg: text,
  });
}

async function openList(context: BrowserContext): Promise<Tab> {
  const tab = await browser.openTab(PAGE, context);
  await go(tab, {});
  await sees(tab, '0 likes, bills: ');
  await tab.evaluate(async () => {
    await window.routes.bills!.insert({ id: 'a', title: 'Dentist' });
  });
  await sees(tab, '0 likes, bills: Dentist');
  return tab;
}

describe('a React page with routes', () => {
  it('drops the rows at a logout in another tab, and no open tab joins again before it is reloaded', () =>
    withContext(browser, async context => {
      const list = await openList(context);
      const neverJoined = await browser.openTab(PAGE, context);
      const settings = await browser.openTab(PAGE, context);

      await settings.evaluate(() => window.routes.logOut());
      await sees(list, 'error: forgotten');

      await go(list, null);
      await sees(list, 'settings');
      for (const tab of [list, neverJoined]) {
        await go(tab, {});
        await sees(tab, 'error: forgotten');
      }
      const stored = await list.evaluate(async () => [
        ...(await indexedDB.databases()).map(({ name }) => name),
        ...Object.keys(localStorage),
      ]);
      assert.deepEqual(stored, []);

      await list.page.reload();
      await go(list, {});
      await sees(list, '0 likes, bills: ');
    }));

  it('goes on when a route returns from <Activity> after its ring has closed', () =>
    withContext(browser, async context => {
      const tab = await openList(context);
      await go(tab, { mode: 'hidden' });
      await tab.waitFor(() => window.routes.ring!.status === 'left');

      await go(tab, { mode: 'visible' });
      await tab.waitFor(() => window.routes.ring!.status !== 'left');
      await tab.evaluate(() => window.routes.ring!.put('likes', 7));
      await sees(tab, '7 likes, bills: Dentist');
      assert.deepEqual(tab.errors, []);
    }));

  it('searches in a tunnel, says why other code is missing, and loads that code afterwards', () =>
    withContext(browser, async context => {
      const fetched = context.waitForEvent('request', request =>
        request.url().includes('/search-index-'),
      );
      const tab = await openList(context);
      // The page has asked for the file by itself. This waits for the files that it imports.
      await tab.page.evaluate(`import('${(await fetched).url()}').then(() => {})`);
      await tab.evaluate(() => window.routes.bills!.ready());

      await context.setOffline(true);
      const outcome = await tab.evaluate(async () => {
        const { bills, sql } = window.routes;
        const { hits } = await bills!.search('dentist');
        const code = await sql`SELECT * FROM ${bills}`.catch(
          (error: { code?: string }) => error.code,
        );
        return { titles: hits.map(({ row }) => row.title), code };
      });
      assert.deepEqual(outcome, { titles: ['Dentist'], code: 'unreachable' });

      await go(tab, { hasGrants: true });
      await sees(tab, '0 likes, bills: Dentist, grants: unreachable');
      await context.setOffline(false);
      await sees(tab, '0 likes, bills: Dentist, grants: open');
    }));

  it("starts with the manual's code in an app's own browser, which has no service workers", () =>
    withContext(browser, async context => {
      await context.addInitScript('delete Navigator.prototype.serviceWorker');
      const { page } = await browser.openTab(PAGE, context);
      const blocks = BLOCKS.filter(({ code }) => code.includes('navigator.serviceWorker'));
      assert.notEqual(blocks.length, 0);

      for (const { code } of blocks) {
        // The ring calls its listeners, because they must work there too.
        await page.evaluate(`(async () => {
          const calls = [];
          const ring = { on: (type, listener) => calls.push(listener()) };
          ${code}
          await Promise.all(calls);
        })()`);
      }
    }));
});
