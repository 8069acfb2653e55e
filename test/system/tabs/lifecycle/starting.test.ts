import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import { get, openPeer, put, ringPath, untilShare, untilJoined, withServer } from '../rings.ts';

/* How a page with default options gets its data back: after Back, a dialog, or while other pages are silent. */

const PLAIN = '/test/system/tabs/pages/plain.html';

/** Pauses the page in a dialog, and returns a function that closes it. The signaling server still lists such a page. */
async function openDialog(tab: Tab): Promise<() => Promise<void>> {
  const opening = tab.page.waitForEvent('dialog');
  await tab.evaluate(() => void setTimeout(() => alert('Wait')));
  const dialog = await opening;
  return () => dialog.accept();
}

/** Makes the tab's next pages note the signaling server's answers in `lines`. */
async function noteAnswers(tab: Tab): Promise<void> {
  await tab.page.addInitScript(() => {
    const { fetch } = window;
    window.fetch = async (...given) => {
      const response = await fetch(...given);
      window.lines.push(await response.clone().text());
      return response;
    };
  });
}

function untilAnswer(tab: Tab, word: string): Promise<unknown> {
  return tab.waitFor(wanted => window.lines?.join().includes(wanted), { arg: word });
}

describe('the Back button', () => {
  it('blocks neither of two tabs', () =>
    withBrowser({ lifecycle: true }, async browser => {
      const first = await openPeer(browser);
      await put(first, 'room', 'booked');
      const second = await openPeer(browser);
      await first.page.bringToFront();
      // Playwright loses track of a page that returns from the cache, so the page itself writes.
      await first.evaluate(() =>
        addEventListener('pageshow', () => void window.ring!.put('way back', 'cache')),
      );
      await first.evaluate(() => void setTimeout(() => (location.search += '&next')));
      await first.page.waitForURL(/next/);
      await untilJoined(first);
      assert.equal(await get(first, 'room'), 'booked');
      await first.evaluate(() => void setTimeout(() => history.back()));
      await second.waitFor(async () => (await window.ring!.get('way back')) === 'cache');
      assert.equal(await get(second, 'room'), 'booked');
    }));
});

describe('a new device', { concurrency: 2 }, () => {
  // `signaling/rendezvous` has both cases, and in `recovery/first-write` a real device waits.
  long(it)('waits for a page that is between two pages, or isolated', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const path = ringPath(withServer(lab));
      const ann = await openPeer(browser, withServer(lab));
      await put(ann, 'room', 'booked');
      const join = (tab: Tab) =>
        tab.evaluate(async server => {
          window.ring = await window.Tabring.join({ network: 'test', ...server });
          return window.ring.get('room');
        }, withServer(lab));
      const newDevice = async () => {
        const tab = await browser.openTab(PLAIN, await browser.newContext());
        await noteAnswers(tab);
        await tab.page.goto(new URL(ringPath({ wait: '' }), lab.url).href);
        await tab.waitFor(() => 'Tabring' in window);
        return tab;
      };
      const [bob, cy] = [await newDevice(), await newDevice()];

      await ann.page.goto(new URL(PLAIN, lab.url).href);
      const annReturns = untilAnswer(bob, 'isHolderAway').then(() =>
        ann.page.goto(new URL(path, lab.url).href),
      );
      assert.equal((await Promise.all([join(bob), annReturns]))[0], 'booked');

      await untilShare(bob, 1 / 2);
      await bob.kill();
      await ann.waitFor(() => window.ring!.status === 'isolated');
      assert.equal(await join(cy), 'booked');
    }),
  );

  it('is not kept waiting by a page that has forgotten the network, or had it only in memory', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const tab = await openPeer(browser, withServer(lab));
      await noteAnswers(tab);
      await tab.evaluate(() => window.Tabring.forget({ network: 'test' }));
      for (const store of ['memory', 'indexeddb']) {
        await tab.page.goto(new URL(ringPath({ ...withServer(lab), store }), lab.url).href);
        await untilAnswer(tab, 'registered');
        assert.doesNotMatch(await tab.evaluate(() => window.lines.join()), /isHolderAway/);
      }
    }));

  it('founds no network beside a store that a paused tab of its browser has locked', () =>
    withBrowser({}, async browser => {
      const first = await openPeer(browser);
      await put(first, 'room', 'booked');
      await first.page.goto(new URL(PLAIN, first.page.url()).href);
      await first.evaluate(async () => {
        const [{ name = '' } = {}] = await indexedDB.databases();
        await new Promise(
          resolve => void navigator.locks.request(name, () => new Promise(resolve)),
        );
      });
      const second = await browser.openTab(ringPath({ wait: '' }));
      await second.waitFor(() => 'Tabring' in window);
      const join = () =>
        second.evaluate(async () =>
          (await window.Tabring.join({ network: 'test', timeoutMs: 12_000 })).get('room'),
        );
      await assert.rejects(join(), /another tab of this browser has the data/);
      await first.close();
      assert.equal(await join(), 'booked');
    }));
});

describe('a browser with a majority', () => {
  it('starts while the listed member is silent, and meets it later', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const first = await openPeer(browser, withServer(lab));
      await put(first, 'room', 'booked');
      const bob = await openPeer(browser, withServer(lab), await browser.newContext());
      await untilShare(bob, 1 / 2);
      const wake = await openDialog(bob);
      await untilShare(first, 1);
      await first.page.reload();
      await untilJoined(first);
      assert.equal(await get(first, 'room'), 'booked');

      // The page's own peer has no cells here: they are in the store of the closed tab.
      const second = await openPeer(browser, withServer(lab));
      await first.close();
      await second.page.reload();
      await untilJoined(second);
      await put(second, 'room', 'cleaned');

      // This page has claimed an empty store, and the tab with the data ends before it has given it a place.
      await openDialog(second);
      const third = await browser.openTab(ringPath(withServer(lab)));
      await third.waitFor(() => sessionStorage.length > 0, { what: 'it has claimed a store' });
      await second.close();
      await untilJoined(third);
      assert.equal(await get(third, 'room'), 'cleaned');
      await put(third, 'room', 'free');

      await wake();
      await bob.waitFor(
        () => window.ring!.snapshot().replicas.activeCells > 0 && window.ring!.status === 'joined',
      );
      assert.equal(await get(bob, 'room'), 'free');
    }));
});

describe('a dialog', () => {
  it('does not use up the deadlines of a join, a write and a transaction', () =>
    withBrowser({}, async browser => {
      const tab = await openPeer(browser);
      await put(tab, 'count', 'none');
      const timeoutMs = 5_000;
      const closing = tab.page.waitForEvent('dialog').then(async dialog => {
        await sleep(timeoutMs + 1_000);
        await dialog.accept();
      });
      const values = await tab.evaluate(
        async options => {
          // The dialog opens while a vote is on its way to the disk.
          const { transaction } = IDBDatabase.prototype;
          IDBDatabase.prototype.transaction = function (...given) {
            IDBDatabase.prototype.transaction = transaction;
            setTimeout(() => alert('Saving'));
            return transaction.apply(this, given);
          };
          const ring = window.ring!;
          await Promise.all([
            ring.put('room', 'booked', options),
            ring.transaction(
              async tx => tx.put('count', `${await tx.get<string>('count')} and one`),
              options,
            ),
            window.Tabring.join({ network: 'other', ...options }),
          ]);
          return [await ring.get('room'), await ring.get('count')];
        },
        { timeoutMs },
      );
      await closing;
      assert.deepEqual(values, ['booked', 'none and one']);
    }));
});
