import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { withBrowser, type Tab } from '../harness.ts';
import {
  COMMITTED,
  openHome,
  STORES,
  WITH_PENDING,
  type Home,
} from '../../releases/68aefb55/home.ts';
import { restoreBrowser, restoreFolder } from '../../releases/stored.ts';

/*
 * Goal: a vault's folder and a browser's stores that release 68aefb55 has written open whole. Method: today's server starts
 * on the kept folder. Today's page opens it on a new device, and in a browser with the kept stores.
 */

const TODAY = '/test/system/tabs/pages/as-released.html';

declare const home: Home;

const read = (tab: Tab) => tab.evaluate(() => home.read());

describe('a vault and a browser of release 68aefb55', () => {
  it('open whole, and the pending action commits once', () =>
    withBrowser({}, async (browser, lab) => {
      restoreFolder(STORES, lab.vaultsFolder);
      const { url } = await lab.startSignaling();
      const open = async (device: BrowserContext): Promise<Tab> => {
        const tab = await browser.openTab(TODAY, device);
        await tab.evaluate(openHome, url);
        return tab;
      };

      const newcomer = await open(await browser.newContext());
      assert.deepEqual(await read(newcomer), COMMITTED);
      await newcomer.close();

      // Without the server, all that the browser shows comes from its own stores.
      await lab.stopSignaling('SIGTERM');
      const device = await restoreBrowser(STORES, browser);
      const away = await open(device);
      const local = await away.evaluate(async () => ({
        likes: home.likesOf(await home.notes.localRows()),
        pending: home.outbox.state.pending.map(({ name }) => name),
        merged: await home.ring.get('of ann', { consistency: 'local' }),
      }));
      assert.deepEqual(local, {
        likes: WITH_PENDING.likes,
        pending: ['board.like'],
        merged: 'ann',
      });
      await away.close();

      await lab.startSignaling();
      const back = await open(device);
      const outbox = await back.evaluate(async () => {
        await home.outbox.flush();
        const { pending, rejected } = home.outbox.state;
        return { pending, rejected };
      });
      assert.deepEqual(outbox, { pending: [], rejected: [] });
      assert.deepEqual(await read(back), WITH_PENDING);
      await back.close();

      assert.deepEqual(await read(await open(await browser.newContext())), WITH_PENDING);
    }));
});
