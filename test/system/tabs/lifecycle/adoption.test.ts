import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { KEY_COUNT, long } from '../../../support/scale.ts';
import { seeded } from '../../../elements/fixtures.ts';
import { withBrowser, type Tab } from '../harness.ts';
import { putAll, readAll } from '../many-keys.ts';
import { idOf, idsOf, openPeer, openRing, untilPerfect } from '../rings.ts';

/** Waits until a tab runs no peers but its own and the holder. */
function untilAloneInTab(tab: Tab): Promise<unknown> {
  return tab.waitFor(() => window.ring?.snapshot().hosted.every(({ isHolder }) => isHolder), {
    timeoutMs: 120_000,
    what: `${tab.name} has handed over all that it adopted`,
    state: () => window.ring?.snapshot().hosted,
  });
}

// In spread placement every tab has cells, which its adopter has to hand over.
for (const placement of ['auto', 'spread']) {
  // `runtime/adoption.page` ends several pages and their adopters, and `holder.test.ts` kills a real tab.
  long(describe)(`tabs of one profile (${placement} placement)`, () => {
    it('lose nothing when eight of nine are closed or killed at random moments', () =>
      withBrowser({ profile: true }, async browser => {
        const tabs = await openRing(browser, 9, { placement });
        await untilPerfect(tabs, 60_000);
        await putAll(tabs[0]!);
        const random = seeded(1);
        const last = tabs.splice(Math.floor(random() * tabs.length), 1)[0]!;
        let killedCount = 0;
        await Promise.all(
          tabs.map(async tab => {
            const isKilled = random() < 0.5;
            killedCount += Number(isKilled);
            // The moments are the point of it: together or apart, in the middle of an adoption or not.
            await sleep(random() * 3_000);
            await (isKilled ? tab.kill() : tab.close());
          }),
        );
        assert.ok(killedCount > 0 && killedCount < 8, 'both kinds of ends');
        const { wrong, ms } = await readAll(last);
        console.log(`${KEY_COUNT} keys were read ${ms} ms after the last of eight tabs had gone`);
        assert.deepEqual(wrong, []);
        await untilAloneInTab(last);
        assert.deepEqual((await readAll(last)).wrong, []);
      }));

    it('bring everything back when all of them were closed, and one is opened', () =>
      withBrowser({ profile: true }, async browser => {
        const tabs = await openRing(browser, 6, { placement });
        await untilPerfect(tabs, 60_000);
        await putAll(tabs[0]!);
        const ids = await idsOf(tabs);
        // At once: tabs that are closed one after the other end up in the last one.
        await Promise.all(tabs.map(tab => tab.kill()));
        const tab = await openPeer(browser, { placement });
        assert.ok(ids.includes(await idOf(tab)), 'one of the old peers');
        const { wrong, ms } = await readAll(tab);
        console.log(
          `${KEY_COUNT} keys were read within ${ms} ms by the first tab of a closed network`,
        );
        assert.deepEqual(wrong, []);
        await untilAloneInTab(tab);
        assert.deepEqual((await readAll(tab)).wrong, []);
      }));
  });
}
