// Goal: a new device that has read a vault's log joins the shortest way. The tutorial's test checks its first rows.
// Method: each context is a device. The test holds back or watches its requests.
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import {
  DELETE_WEBRTC,
  NO_GRACE,
  withBrowser,
  type Lab,
  type Tab,
  type TabBrowser,
} from '../harness.ts';
import type { FirstRowsPage } from '../pages/first-rows.ts';

declare const firstRows: FirstRowsPage;

const PAGE = '/test/system/tabs/pages/first-rows.html';
const HOME = { network: 'home', secret: 'the secret of this family' };

type Visit = { readonly device?: BrowserContext; readonly hasHeadStart?: boolean };

async function open(
  browser: TabBrowser,
  lab: Lab,
  { device, hasHeadStart = true }: Visit,
): Promise<Tab> {
  const tab = await browser.openTab(PAGE, device ?? (await browser.newContext()));
  await tab.waitFor(() => 'firstRows' in window);
  if (!hasHeadStart) await tab.page.evaluate(() => firstRows.takeHeadStart());
  await tab.page.evaluate(options => firstRows.open(options), {
    ...HOME,
    signaling: lab.signaling.url,
  });
  return tab;
}

async function commit({ page }: Tab, name: string): Promise<void> {
  await page.evaluate(async added => {
    await firstRows.list?.add(added);
    await firstRows.list?.flush();
  }, name);
}

function shows(tab: Tab, names: string): Promise<unknown> {
  return tab.waitFor(wanted => firstRows.list?.shown === wanted, {
    arg: names,
    state: () => firstRows.list?.shown,
  });
}

describe('a new device with localFirst', () => {
  it('joins when its page runs again, if that was frozen while it read the log', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await open(browser, lab, {});
      await commit(ann, 'tea');

      const device = await browser.newContext();
      const tell = (type: string) =>
        device.pages()[0]?.evaluate(name => document.dispatchEvent(new Event(name)), type);
      let wasFrozen = false;
      // The page asks for the engine while it reads, and waits for it before it begins a session.
      await device.route('**/assets/engine-*.js', async route => {
        await tell('freeze');
        await tell('resume');
        wasFrozen = true;
        await route.continue();
      });
      const bob = await open(browser, lab, { device });
      await commit(bob, 'jam');
      await shows(ann, 'jam,tea');
      assert.ok(wasFrozen);
    }));

  it('calls the runner without asking for members, where its first link is a tunnel anyway', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await open(browser, lab, { hasHeadStart: false });
      await commit(ann, 'tea');

      const device = await browser.newContext();
      await device.addInitScript(DELETE_WEBRTC);
      const actions: string[] = [];
      device.on('request', request =>
        actions.push(/"action":"(\w+)"/.exec(request.postData() ?? '')?.[1] ?? ''),
      );
      const bob = await open(browser, lab, { device, hasHeadStart: false });
      await commit(bob, 'jam');
      await shows(ann, 'jam,tea');
      await untilTrue(async () => actions.includes('register'), Boolean, 30_000);
      assert.ok(actions.includes('register') && !actions.includes('introduce'), actions.join());
    }));
});
