import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import { Frozen } from '../../releases/frozen.ts';
import { NO_GRACE, withBrowser, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/ring.ts';
import { get, put } from '../rings.ts';

/* Goal: a log of format 1 in a folder of release 0.6.0 opens whole, and gets blocks. Each tab is on a new device. */

const TODAY = '/test/system/tabs/pages/as-released.html';

/** Enough for a compaction. */
const KEY_COUNT = 8;
const TEXT = 'a line of the minutes\n'.repeat(2_000);

async function joinHome(signaling: string): Promise<void> {
  const secret = 'a made-up secret for a test';
  window.ring = await window.Tabring.join({ network: 'home', secret, signaling, vault: true });
}

async function assertWhole(tab: Tab, ...notes: string[]): Promise<void> {
  for (let i = 0; i < KEY_COUNT; i++) assert.ok((await get(tab, `k${i}`)) === TEXT, `k${i}`);
  for (const note of notes) assert.equal(await get(tab, note), true, note);
}

async function open(browser: TabBrowser, lab: Lab): Promise<Tab> {
  const tab = await browser.openTab(TODAY, await browser.newContext());
  await tab.evaluate(joinHome, lab.signaling.url);
  return tab;
}

/** Writes to the scene's log at today's server, and reads it before and after. Resolves to the paths of its blocks. */
async function upgrade(
  browser: TabBrowser,
  lab: Lab,
  scene: string,
  ...notes: string[]
): Promise<string[]> {
  await lab.stopSignaling('SIGTERM');
  new Frozen(`68aefb55/${scene}`).restoreFolder(lab.vaultsFolder);
  await lab.startSignaling();

  const runner = await open(browser, lab);
  await put(runner, 'of today', 'written');
  await assertWhole(runner, ...notes);
  await runner.close();

  const files = readdirSync(lab.vaultsFolder, { recursive: true }).map(String);
  const blobs = files.filter(file => /\.blobs.[\da-f]{32}$/.test(file));
  assert.ok(blobs.length >= KEY_COUNT);

  const later = await open(browser, lab);
  await assertWhole(later, ...notes);
  assert.equal(await get(later, 'of today'), 'written');
  await later.close();

  return blobs.map(blob => join(lab.vaultsFolder, blob));
}

// `vault/blocks.test.ts` gives blocks to a stored log of format 1, and `stored-vaults.test.ts` opens that of 0.6.0.
long(describe)('a log of format 1', { concurrency: 2 }, () => {
  it('opens whole as a tab of 0.6.0 has written it, and gets blocks', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      await upgrade(browser, lab, 'minutes');
    }));

  it('opens whole as a later tab has compacted it, and then needs its blocks', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const blobs = await upgrade(browser, lab, 'minutes-of-later-tab', 'at the old server');

      for (const blob of blobs) rmSync(blob);
      const names = blobs.map(blob => basename(blob)).join('|');
      await assert.rejects(open(browser, lab), new RegExp(`block (${names}) is missing`));
    }));
});
