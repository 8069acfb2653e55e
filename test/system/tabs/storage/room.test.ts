import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import { withLab, type Lab, type Tab } from '../harness.ts';
import type {} from '../pages/ring.ts';
import { openPeer, putCode, quotaOf, untilJoined, untilPerfect, withServer } from '../rings.ts';

const VALUE_BYTES = 300_000;
/** Chromium keeps such values in its database file, and frees their room only in a compaction. */
const SMALL_BYTES = 40_000;
const WRITE_MS = 4_000;

async function openWithQuota(lab: Lab, options: Record<string, string> = {}): Promise<Tab> {
  const browser = await lab.launch({ profile: true });
  const setQuota = await quotaOf(lab, browser);
  await setQuota(3_000_000);
  return openPeer(browser, options);
}

/** Stores values until several in a row are refused; returns the keys of those that were stored. */
async function fill(tab: Tab, refusedCountMax: number, bytes = VALUE_BYTES): Promise<string[]> {
  const keys: string[] = [];
  for (let i = 0, refusedCount = 0; refusedCount < refusedCountMax; i++) {
    assert.ok(i * bytes < 12_000_000, 'the disk becomes full');
    if ((await putCode(tab, `value ${i}`, bytes, WRITE_MS)) !== 'done') refusedCount += 1;
    else [refusedCount] = [0, keys.push(`value ${i}`)];
  }
  return keys;
}

async function deleteAndWrite(tab: Tab, full: Tab, keys: readonly string[]): Promise<void> {
  await tab.evaluate(all => Promise.all(all.map(key => window.ring!.delete(key))), keys);
  await full.waitFor(() => window.ring?.snapshot().store.isFull === false);
  assert.equal(await putCode(tab, 'afterwards', VALUE_BYTES, WRITE_MS), 'done');
  assert.equal(await tab.evaluate(key => window.ring!.get(key), keys[0]!), undefined);
}

describe('deleting on a full disk', () => {
  it('works at the first attempt behind refused writes, and makes room', () =>
    withLab({}, async lab => {
      const tab = await openWithQuota(lab);
      await deleteAndWrite(tab, tab, await fill(tab, 3));
    }));

  // `runtime/store/indexeddb-store.page` reclaims the room of small values.
  long(it)('frees the room of small values', () =>
    withLab({}, async lab => {
      const tab = await openWithQuota(lab);
      const keys = await fill(tab, 2, SMALL_BYTES);
      await tab.evaluate(all => Promise.all(all.map(key => window.ring!.delete(key))), keys);
      const readUsage = () => tab.evaluate(async () => (await navigator.storage.estimate()).usage!);
      const usage = await untilTrue(readUsage, bytes => bytes < 1_000_000, 20_000);
      assert.ok(usage < 1_000_000, `${usage} bytes are still in use`);
      assert.equal(await putCode(tab, 'afterwards', VALUE_BYTES, WRITE_MS), 'done');
    }),
  );

  it('frees the room of replaced values each time that they fill the disk', () =>
    withLab({}, async lab => {
      const tab = await openWithQuota(lab);
      // Twice the quota in all, of which only one value counts.
      for (let i = 0; i < 150; i++) {
        assert.match(await putCode(tab, 'value', SMALL_BYTES, WRITE_MS), /^(done|store-full)$/);
        await tab.waitFor(() => window.ring?.snapshot().store.isFull === false);
      }
    }));

  long(it)('works after a reload', () =>
    withLab({}, async lab => {
      const tab = await openWithQuota(lab);
      const keys = await fill(tab, 3);
      await tab.page.reload();
      await untilJoined(tab);
      await deleteAndWrite(tab, tab, keys);
    }),
  );

  long(it)('works when the disk of the other of two people is full', () =>
    withLab({ signaling: true }, async lab => {
      const tab = await openPeer(await lab.launch(), withServer(lab));
      const full = await openWithQuota(lab, withServer(lab));
      await full.waitFor(() => (window.ring?.snapshot().replicas.activeCells ?? 0) >= 1_024);
      await untilPerfect([tab, full]);
      await deleteAndWrite(tab, full, await fill(tab, 2));
    }),
  );
});
