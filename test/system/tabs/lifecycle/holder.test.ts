import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { withBrowser, type Tab } from '../harness.ts';
import { putAll, readAll } from '../many-keys.ts';
import { get, idOf, openJoined, openPeer, put, untilCells, untilJoined } from '../rings.ts';

const CELL_COUNT = 4_096;

/** Waits until the tab runs exactly these peers besides its own. */
function untilHosted(tab: Tab, ...peers: string[]): Promise<unknown> {
  return tab.waitFor(
    wanted => {
      const { hosted } = window.ring!.snapshot();
      return hosted.map(({ id, status }) => `${id} ${status}`).join() === wanted;
    },
    {
      arg: peers.map(peer => `${peer} serving`).join(),
      timeoutMs: 120_000,
      state: () => window.ring?.snapshot().hosted,
    },
  );
}

function storeCount(tab: Tab): Promise<number> {
  return tab.evaluate(async () => (await indexedDB.databases()).length);
}

describe('the holder of a browser', () => {
  it('keeps its id in a reload, and stays with a sibling when its tab is killed', () =>
    withBrowser({ profile: true }, async browser => {
      const first = await openPeer(browser);
      const id = await idOf(first);
      await put(first, 'note', 'old');
      const second = await openPeer(browser);
      await first.page.reload();
      await untilJoined(first);
      assert.equal(await idOf(first), id);
      await put(second, 'note', 'new');
      await first.kill();
      await untilHosted(second, id);
      assert.equal(await get(second, 'note'), 'new');
      const { holder, replicas } = await second.evaluate(() => window.ring!.snapshot());
      assert.deepEqual([holder, replicas.activeCells, replicas.items], [id, 0, 0]);
    }));

  it('takes over the stores that several tabs of 10975ca3 have left', () =>
    withRelease('10975ca3', { profile: true }, async browser => {
      const old: Tab[] = [];
      while (old.length < 4) old.push(await openJoined(browser, OLD));
      for (const tab of old) await untilCells(tab, CELL_COUNT / 4);
      await putAll(old[0]!);
      await Promise.all(old.map(tab => tab.kill()));

      const first = await openPeer(browser);
      assert.deepEqual((await readAll(first)).wrong, []);
      const second = await openPeer(browser);
      await untilCells(first, CELL_COUNT);
      for (const tab of [first, second]) await untilHosted(tab);
      await untilCells(second, 0);
      assert.deepEqual((await readAll(second)).wrong, []);
      assert.equal(await storeCount(first), 2);
    }));

  long(it)('is elected again when a tab of 10975ca3 adopts it', () =>
    withRelease('10975ca3', { profile: true }, async browser => {
      const first = await openPeer(browser);
      await put(first, 'note', 'kept');
      const old = await openJoined(browser, OLD); // It queues for the store first.
      const second = await openPeer(browser);
      await first.close();
      await untilCells(second, CELL_COUNT / 2);
      await old.close();
      await untilCells(second, CELL_COUNT);
      assert.equal(await get(second, 'note'), 'kept');
    }),
  );
});
