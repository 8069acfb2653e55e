import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { long } from '../../../support/scale.ts';
import { withBrowser, type Tab } from '../harness.ts';
import type {} from '../pages/offline.ts';
import { get, openPeer, put, runOf, untilPerfect, withServer } from '../rings.ts';
import { betweenTransactions, block, suspend } from '../suspend.ts';

const OFFLINE = '/test/system/tabs/pages/offline.html';

/** Stops the page when it has begun its first write after more than a second without one. */
function inWriteAfterPause(): void {
  let lastMs = Date.now();
  let isDue = false;
  const { transaction } = IDBDatabase.prototype;
  IDBDatabase.prototype.transaction = function (...args) {
    lastMs = Date.now();
    if (isDue && args[1] === 'readwrite') {
      isDue = false;
      queueMicrotask(() => {
        // oxlint-disable-next-line no-debugger -- This is what suspends the page.
        debugger;
      });
    }
    return transaction.apply(this, args);
  };
  const timer = setInterval(() => {
    if (Date.now() - lastMs < 1_100) return;
    clearInterval(timer);
    isDue = true;
    window.ring!.put('draft', 1).catch(() => {}); // The adoption leaves its outcome unknown.
  }, 20);
}

function untilServing(tab: Tab, peer: string): Promise<unknown> {
  return tab.waitFor(
    id => window.ring?.snapshot().hosted.some(one => one.id === id && one.status === 'serving'),
    { arg: peer, timeoutMs: 60_000, what: `${tab.name} has adopted the suspended tab's peer` },
  );
}

describe('a tab in a long task', () => {
  long(it)('keeps its peer, although a sibling needs it', () =>
    withBrowser({ profile: true }, async browser => {
      const busy = await openPeer(browser); // The first tab is the holder.
      const front = await openPeer(browser);
      await untilPerfect([front, busy]);
      await put(busy, 'greeting', 'old');
      const before = await runOf(busy);

      const end = await block(busy);
      const written = front.evaluate(() =>
        window.ring!.put('greeting', 'new', { timeoutMs: 60_000 }),
      );
      await sleep(8_000); // A suspended tab is adopted by then.
      await end();
      await written;
      assert.equal(await get(busy, 'greeting'), 'new');
      assert.deepEqual(await runOf(busy), before);
    }),
  );
});

describe('a suspended tab that keeps its locks', { concurrency: 2 }, () => {
  it('loses the lock of the outbox when the next tab finds it suspended', () =>
    withBrowser({ profile: true }, async browser => {
      const back = await browser.openTab(OFFLINE);
      await back.waitFor(() => window.household?.outbox.state.status === 'online', {
        what: 'the first tab is online',
      });
      await back.evaluate(async () => {
        const name = `${window.household.ring.storagePrefix}offline`;
        await new Promise(resolve => {
          navigator.locks.request(name, () => new Promise(() => resolve(null))).catch(() => {});
        });
      });
      await suspend(back);
      const front = await browser.openTab(OFFLINE);
      await front.waitFor(() => 'household' in window, { what: 'the next tab has joined' });
      await front.evaluate(async () => {
        await window.household.expenses.insert({ id: 'fuel' });
        await window.household.outbox.flush({ timeoutMs: 30_000 });
      });
    }));

  for (const [when, stop, placement] of [
    ['between two writes', betweenTransactions, 'auto'],
    ['during a write', inWriteAfterPause, 'auto'],
    // An adopted peer that is not the holder would leave, unless its tab is awaited.
    ['in spread placement', betweenTransactions, 'spread'],
  ] as const) {
    (when === 'during a write' ? it : long(it))(
      `is adopted by its sibling ${when}, and gets its peer back when it wakes up`,
      () =>
        withBrowser({ signaling: true, profile: true }, async (browser, lab) => {
          const back = await openPeer(browser, { ...withServer(lab), placement });
          const front = await openPeer(browser, { ...withServer(lab), placement });
          await untilPerfect([front, back]);
          await put(back, 'greeting', 'old');
          const before = await runOf(back);

          const wake = await suspend(back, stop);
          const written = front.evaluate(() =>
            window.ring!.put('greeting', 'new', { timeoutMs: 60_000 }),
          );
          await untilServing(front, before.id);
          await written;

          await wake();
          assert.equal(await get(back, 'greeting'), 'new');
          const after = await runOf(back);
          assert.equal(after.id, before.id);
          assert.ok(after.incarnation > before.incarnation, 'the former run has ended');
          await untilPerfect([front, back]);
          assert.deepEqual(await front.evaluate(() => window.ring!.snapshot().hosted), []);
          assert.deepEqual(await back.evaluate(() => window.problems), []);
        }),
    );
  }

  long(it)('does not keep a new tab from its data', () =>
    withBrowser({ profile: true }, async browser => {
      const first = await openPeer(browser);
      await put(first, 'greeting', 'old');
      const wake = await suspend(first);

      const second = await openPeer(browser);
      assert.equal(await get(second, 'greeting'), 'old');
      await put(second, 'greeting', 'new');
      await wake();
      assert.equal(await get(first, 'greeting'), 'new');
    }),
  );

  long(it)('keeps its run and its links if no sibling has adopted it', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const one = await openPeer(browser, withServer(lab));
      const two = await openPeer(browser, withServer(lab), await browser.newContext());
      await untilPerfect([one, two]);
      await put(one, 'greeting', 'first'); // A network's first write needs the server.
      const before = await runOf(two);
      await lab.stopSignaling();

      const wake = await suspend(two);
      await sleep(6_000); // The length of the suspension.
      await wake();
      await untilPerfect([one, two]);
      await put(two, 'greeting', 'awake');
      assert.equal(await get(one, 'greeting'), 'awake');
      assert.deepEqual(await runOf(two), before);
    }),
  );
});
