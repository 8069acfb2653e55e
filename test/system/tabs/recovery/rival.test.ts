import assert from 'node:assert/strict';
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { readSnapshot } from '../../../../src/snapshots/index.ts';
import { snapshotOfStore } from '../../../../src/snapshots/store-snapshot.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import type {} from '../pages/ring.ts';

/* Goal: the real server loses a change of the secret, and a holder of the old link deletes the vault. */

const PAGE = '/test/system/tabs/pages/status.html';
const FIRST = 'a made-up secret for a test';

async function showRing(place: { readonly secret: string; readonly signaling: string }) {
  const ring = await window.Tabring.join({ network: 'flat', vault: true, ...place });
  window.ring = ring;
  document.body.append(Object.assign(document.createElement('ring-status'), { ring }));
}

describe('a rival who has deleted the vault', () => {
  // `runtime/secrets/rival.sim` has the same story, and `elements/ring-status-states.page` the notice.
  long(it)('leaves a browser its copy, and <ring-status> names the way out', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const open = async (secret: string, device: BrowserContext): Promise<Tab> => {
        const tab = await browser.openTab(PAGE, device);
        await tab.evaluate(showRing, { secret, signaling: lab.signaling.url });
        return tab;
      };
      const [anns, lastNight] = [await browser.newContext(), join(temporaryFolder(), 'vaults')];
      let ann = await open(FIRST, anns);
      await lab.stopSignaling('SIGTERM');
      cpSync(lab.vaultsFolder, lastNight, { recursive: true });
      await lab.startSignaling();
      await ann.waitFor(() => window.ring?.snapshot().vault?.status === 'running');
      const { secret, overlap } = await ann.evaluate(async () => {
        const ring = window.ring!;
        const first = ring.changeSecret({ onSecret: () => {} });
        const second = ring.changeSecret({ onSecret: () => {} });
        const code = await second.catch((error: { code: string }) => error.code);
        const changed = await first;
        await ring.put('rent', 900);
        return { secret: changed, overlap: code };
      });
      assert.equal(overlap, 'busy');
      await ann.waitFor(
        atMs => Date.now() - (window.ring?.snapshot().standby?.ageMs ?? Infinity) >= atMs,
        { arg: Date.now() + 1_000 },
      );
      await ann.close();

      await lab.stopSignaling('SIGTERM');
      rmSync(lab.vaultsFolder, { recursive: true });
      renameSync(lastNight, lab.vaultsFolder);
      await lab.startSignaling();
      const rival = await open(FIRST, await browser.newContext());
      await rival.evaluate(() => window.ring!.deleteVault());

      ann = await open(secret, anns);
      const notice = ann.page.locator('ring-status [part~=vault]');
      await notice.getByText('export your data and get a new link').waitFor();
      await notice.locator('summary').click();
      assert.match(await notice.innerText(), /Export the copy.*new link/s);
      const buttons = ann.page.locator('ring-status button');
      await buttons.waitFor();
      assert.deepEqual(await buttons.allInnerTexts(), ['Open this browser’s copy']);
      const { rent, file } = await ann.evaluate(async () => ({
        rent: await window.ring!.get('rent', { consistency: 'local' }),
        file: [...new Uint8Array(await (await window.ring!.export()).arrayBuffer())],
      }));
      assert.equal(rent, 900);
      const exported: unknown[] = [];
      const blocks = snapshotOfStore(Uint8Array.from(file)) as Uint8Array<ArrayBuffer>[];
      for await (const entry of readSnapshot(new Blob(blocks))) {
        if (entry.type === 'key' && entry.key === 'rent') exported.push(entry.value);
      }
      assert.deepEqual(exported, [900]);

      await buttons.click();
      await ann.waitFor(() => window.ring?.lineage.isContinuation);
      assert.equal(await ann.evaluate(() => window.ring!.get('rent')), 900);
      await notice.getByText('export your data and get a new link').waitFor();
      assert.equal(await buttons.count(), 0);
    }),
  );
});
