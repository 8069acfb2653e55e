import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { readSnapshot } from '../../../../src/snapshots/index.ts';
import { snapshotOfStore } from '../../../../src/snapshots/store-snapshot.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/ring.ts';

/* Goal: a browser that has never been the runner has the data in its cache of the log. Each context is a device. */

const PAGE = '/test/system/tabs/pages/snapshots.html?wait';
const HOME = { network: 'home', secret: 'the secret of this family', mayContinue: true };

const run = (tab: Tab, expression: string): Promise<unknown> => tab.page.evaluate(expression);

async function join(tab: Tab, lab: Lab): Promise<Tab> {
  await tab.waitFor(() => 'snapshots' in window);
  const options = JSON.stringify({ ...HOME, signaling: lab.signaling.url, vault: true });
  await run(tab, `Tabring.join(${options}).then(ring => void (window.ring = ring))`);
  return tab;
}

async function open(browser: TabBrowser, lab: Lab, device?: BrowserContext): Promise<Tab> {
  return join(await browser.openTab(PAGE, device ?? (await browser.newContext())), lab);
}

/** Waits until the tab's copy has all writes so far. */
const untilCopied = (tab: Tab) =>
  tab.waitFor(sinceMs => Date.now() - (window.ring?.snapshot().standby?.ageMs ?? NaN) > sinceMs, {
    arg: Date.now(),
    state: () => window.ring?.snapshot().standby,
  });

describe("a browser's copy of a vault", () => {
  long(it)('is read and continued from while the server is away', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await open(browser, lab);
      const bob = await open(browser, lab);
      // A tab that loses all other peers first searches for its ring, which is not the subject here.
      await open(browser, lab, bob.page.context());
      await run(ann, `ring.put('k', 1)`);
      await untilCopied(bob);
      await lab.stopSignaling();
      await ann.close();
      assert.equal(await run(bob, `ring.get('k', { consistency: 'local' })`), 1);
      await bob.waitFor(() => window.ring?.missing?.canContinue);
      assert.equal(await run(bob, `ring.continueWithout().then(() => ring.get('k'))`), 1);
    }),
  );

  it('is in the retired store after a restore', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const device = await browser.newContext();
      const ann = await open(browser, lab, device);
      await run(ann, `ring.put('k', 'in the backup')`);
      const backup = await run(
        ann,
        'new Response(snapshots.backUp(ring)).bytes().then(all => all.join())',
      );
      await run(ann, `ring.put('k', 'later')`);
      await untilCopied(ann);
      await ann.waitFor(async () =>
        (await window.ring?.survey())?.some(one => one.cells === 4_096),
      );
      await ann.close();

      const restorer = await browser.openTab(PAGE, await browser.newContext());
      await restorer.waitFor(() => 'snapshots' in window);
      const options = JSON.stringify({ ...HOME, replace: true });
      await run(
        restorer,
        `snapshots.restore(new Blob([Uint8Array.of(${String(backup)})]), ${options})`,
      );
      await untilCopied(await join(restorer, lab));

      const back = await open(browser, lab, device);
      assert.equal(await run(back, `ring.get('k')`), 'in the backup');
      const exported = await run(
        back,
        `snapshots.retiredStores(ring).then(([store]) => store.export()).then(file => file.bytes()).then(all => [...all])`,
      );
      const snapshot = snapshotOfStore(Uint8Array.from(exported as number[]));
      const values = [];
      for await (const { value } of readSnapshot(new Blob(snapshot as BlobPart[]))) {
        values.push(value);
      }
      assert.deepEqual(values, ['later']);
    }));
});
