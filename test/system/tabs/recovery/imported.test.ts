import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withBrowser } from '../harness.ts';
import { exportOf, get, openPeer, put, withServer } from '../rings.ts';
import { long } from '../../../support/scale.ts';

describe('a network that is imported into a browser where a tab is open', () => {
  long(it)('becomes one with that of the tab, though the signaling server is away by then', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const old = await openPeer(browser, {}, await browser.newContext());
      await put(old, 'theirs', 'of the old laptop');
      const file = await exportOf(old);
      await old.page.context().close();
      const tab = await openPeer(browser, withServer(lab), await browser.newContext());
      await put(tab, 'ours', 'of this one');
      const id = await tab.evaluate(() => window.ring?.id);
      await lab.stopSignaling();
      await tab.evaluate(
        bytes => window.Tabring.import(new Uint8Array(bytes), { network: 'test' }),
        file,
      );
      // The older one stays, so the tab empties its store, and begins anew without a server.
      await tab.waitFor(async () => (await window.ring?.get('theirs')) !== undefined, {
        timeoutMs: 60_000,
        what: 'what was imported can be read',
        state: () => ({ status: window.ring?.status, problems: window.problems }),
      });
      assert.equal(await get(tab, 'theirs'), 'of the old laptop');
      assert.equal(await get(tab, 'ours'), 'of this one');
      assert.equal(await tab.evaluate(() => window.ring?.id), id);
    }),
  );
});
