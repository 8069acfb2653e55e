import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, it } from 'node:test';
import { OLD, releasedPage } from '../../releases/page.ts';
import { startReleasedSignaling } from '../../releases/signaling.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import type {} from '../pages/ring.ts';
import { get, put } from '../rings.ts';

/* Goal: a vault of release 68aefb55 outlives the upgrade of its pages and of its server. Each tab is on a new device. */

const RELEASED = `${OLD}?wait`;
const TODAY = '/test/system/tabs/pages/as-released.html';

/** Enough for a compaction, in either format. */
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

describe('a vault of release 68aefb55', () => {
  it('keeps its format at the old server, and gets blocks at today’s', () =>
    withBrowser(
      { ...NO_GRACE, pages: { [OLD]: releasedPage('68aefb55') } },
      async (browser, lab) => {
        const open = async (path: string, signaling: string): Promise<Tab> => {
          const tab = await browser.openTab(path, await browser.newContext());
          await tab.evaluate(joinHome, signaling);
          return tab;
        };
        const files = (): string[] =>
          readdirSync(lab.vaultsFolder, { recursive: true }).map(String);
        const blobs = (): string[] => files().filter(file => /\.blobs.[\da-f]{32}$/.test(file));

        await lab.stopSignaling('SIGTERM');
        const args = [...NO_GRACE.signaling, `--vaults=${lab.vaultsFolder}`];
        const former = await startReleasedSignaling('68aefb55', { args });
        try {
          const first = await open(RELEASED, former.url);
          for (let i = 0; i < KEY_COUNT; i++) await put(first, `k${i}`, TEXT);
          await first.close();
          const early = await open(TODAY, former.url);
          const cause = await early.evaluate(() => window.ring!.snapshot().vault?.cause);
          assert.match(String(cause), /server needs an upgrade/);
          // These writes make today's runner compact the log.
          for (let i = 0; i < 2 * KEY_COUNT; i++) await put(early, 'k0', TEXT);
          await put(early, 'at the old server', true);
          await early.close();
          assert.ok(!files().some(file => file.endsWith('-000000000001.log')));
          const still = await open(RELEASED, former.url);
          await assertWhole(still, 'at the old server');
          await still.close();
        } finally {
          await former.stop();
        }

        const { url } = await lab.startSignaling();
        const runner = await open(TODAY, url);
        const beside = await open(RELEASED, url);
        await put(beside, 'beside', true);
        await assertWhole(beside);
        await Promise.all([beside.close(), runner.close()]);
        assert.ok(blobs().length >= KEY_COUNT);
        await assert.rejects(open(RELEASED, url), /later release .* reload this page/);
        const later = await open(TODAY, url);
        await assertWhole(later, 'at the old server', 'beside');
        await later.close();

        const names = blobs().map(blob => basename(blob));
        for (const blob of blobs()) rmSync(join(lab.vaultsFolder, blob));
        await assert.rejects(open(TODAY, url), new RegExp(`block (${names.join('|')}) is missing`));
      },
    ));
});
