import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import type { Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { get, idOf, openJoined, put, ringPath, withServer } from '../rings.ts';
import { suspend } from '../suspend.ts';

/* Goal: a tab of the last release and today's share the databases and the locks of one browser. */

const RELEASED = `${OLD}?wait`;
const TODAY = '/test/system/tabs/pages/collections.html';

declare const notes: Collection<{ id: string }>;

async function openNotes(): Promise<void> {
  const ring = await window.Tabring.join({ network: 'test' });
  const own = window.collections.collection(ring, 'notes', { offline: true });
  Object.assign(window, { ring, notes: own });
  await own.where({}).all();
}

/** Saves an action whose commit never ends, so that this page keeps the lock of the outbox. No other page knows it yet. */
async function stallInRound(): Promise<void> {
  const stalled = Promise.withResolvers<void>();
  let runCount = 0;
  const desk = window.collections.actions(window.ring!, 'desk', {
    async add(tx, id: string) {
      await notes.in(tx).insert({ id });
      if (++runCount === 1) return;
      stalled.resolve();
      await new Promise(() => {});
    },
  });

  await desk.add('a').saved;
  await stalled.promise;
}

/** Release 0.9.0 waits 45 s for a holder that does not show that it answers calls. */
async function finishRound(): Promise<unknown> {
  window.collections.actions(window.ring!, 'desk', {
    add: (tx, id: string) => notes.in(tx).insert({ id }),
  });

  await window.collections.outbox(window.ring!).flush({ timeoutMs: 30_000 });
  return window.ring!.transaction(tx => notes.in(tx).where({}).all());
}

describe('in one browser', { concurrency: 2 }, () => {
  // In either order, each release opens a store that the other has written to.
  for (const [title, firstPath, secondPath, test] of [
    [
      'a tab of the last release adopts the store of today’s, which then opens it again',
      ringPath(),
      OLD,
      long(it),
    ],
    [
      'today’s tab adopts the store of the last release, which then opens it again',
      OLD,
      ringPath(),
      it,
    ],
  ] as const) {
    test(title, () =>
      withRelease('20463286', { profile: true }, async browser => {
        const large = 'x'.repeat(100_000);
        const first = await openJoined(browser, firstPath);
        const holder = await idOf(first);
        await put(first, 'large', large);

        const second = await openJoined(browser, secondPath);
        await first.kill();
        await put(second, 'note', 'of the second');
        assert.ok((await get(second, 'large')) === large);
        await second.close();

        const third = await openJoined(browser, firstPath);
        assert.equal(await idOf(third), holder);
        assert.equal(await get(third, 'note'), 'of the second');
        assert.ok((await get(third, 'large')) === large);
      }),
    );
  }

  it('today’s tab has the data of an open tab of the last release while the server is down', () =>
    withRelease('20463286', { profile: true, signaling: true }, async (browser, lab) => {
      const query = withServer(lab);
      const first = await openJoined(browser, `${OLD}?${new URLSearchParams(query)}`);
      await put(first, 'note', 'of the first');
      await lab.stopSignaling();

      const second = await openJoined(browser, ringPath(query));
      assert.equal(await get(second, 'note'), 'of the first');
      await put(second, 'note', 'of the second');
      assert.equal(await get(first, 'note'), 'of the second');
    }));

  for (const [title, holderPath, waiterPath] of [
    [
      'a tab of the last release takes the lock of the outbox from today’s suspended one',
      TODAY,
      RELEASED,
    ],
    [
      'today’s tab takes the lock of the outbox from a suspended one of the last release',
      RELEASED,
      TODAY,
    ],
  ] as const) {
    it(title, () =>
      withRelease('20463286', { profile: true }, async browser => {
        const open = async (path: string): Promise<Tab> => {
          const tab = await browser.openTab(path);
          await tab.evaluate(openNotes);
          return tab;
        };

        // The first tab has the replicas, so only the lock is in its way.
        const waiter = await open(waiterPath);
        const holder = await open(holderPath);
        await holder.evaluate(stallInRound);
        await suspend(holder);

        assert.deepEqual(await waiter.evaluate(finishRound), [{ id: 'a' }]);
      }),
    );
  }
});
