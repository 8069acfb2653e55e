import assert from 'node:assert/strict';
import { it } from 'node:test';
import { long } from '../../../../support/scale.ts';
import type { Tab } from '../../harness.ts';
import { PAGE, type World } from './world.ts';

/** In a page: adds bytes as a stream of unknown size, or as an array. Resolves to the id, or to the error's code. */
function addFilled([fill, size, kind]: readonly [number, number, string?]): Promise<string> {
  const bytes = new Uint8Array(size).fill(fill);
  const data = kind === 'stream' ? new Response(bytes).body! : bytes;
  return window.servedFiles.add(data, { cache: kind === 'cache' }).then(
    ({ id }) => id,
    (error: { code: string }) => error.code,
  );
}

/** In a page: whether the ring's store takes this many megabytes that cannot be compressed. */
async function fitsInStore(megabytes: number): Promise<boolean> {
  const { ring } = window.servedFiles;
  for (let i = 0; i < megabytes; i++) {
    await ring.put(
      `${i}`,
      new Uint8Array(1e6).map(() => Math.random() * 256),
    );
  }
  return !ring.snapshot().store.isFull;
}

/** The tests of a full disk. */
export function testFullDisk(shared: World): void {
  /** A tab with a network of its own, on an origin with this quota. */
  async function openWithQuota(name: string, quotaSize: number): Promise<Tab> {
    const origin = `http://${name}.localhost:${new URL(shared.lab.url).port}`;
    const tab = await shared.browser.openTab(origin + PAGE);
    const session = await shared.browser.context.newCDPSession(tab.page);
    await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize });
    await tab.evaluate(() => window.playback.open(undefined));
    return tab;
  }

  it("evicts cache, refuses with no-space, and leaves the ring's store its room", async () => {
    // This is less than the usual reserve, so files get only their first 16 MB.
    const tab = await openWithQuota('small', 100e6);
    const add = (...args: [number, number, string?]): Promise<string> =>
      tab.evaluate(addFilled, args);
    const has = (id: string): Promise<boolean> =>
      tab.evaluate(file => window.servedFiles.has(file), id);
    const [first, cached] = [await add(1, 4e6), await add(2, 5e6, 'cache')];
    assert.deepEqual([await add(3, 13e6), await has(cached)], ['no-space', true]);
    assert.deepEqual([await has(await add(4, 8e6)), await has(cached)], [true, false]);
    assert.equal(await add(5, 5e6, 'stream'), 'no-space');
    assert.equal(await has(await add(6, 1e6, 'stream')), true);
    assert.equal(await tab.evaluate(fitsInStore, 1), true);
    assert.equal(
      await tab.evaluate(async id => (await window.servedFiles.blob(id)).size, first),
      4e6,
    );
    await tab.close();
  });

  long(it)('leaves 256 MB of a quota that the browser hides', async () => {
    const tab = await openWithQuota('large', 500e6);
    let count = 0;
    while (count < 20 && (await tab.evaluate(addFilled, [count, 40e6] as const)) !== 'no-space') {
      count++;
    }
    assert.ok(count >= 2 && count * 40e6 <= 500e6 - 256e6, `${count} files of 40 MB were stored`);
    assert.equal(await tab.evaluate(fitsInStore, 20), true);
    await tab.close();
  });
}
