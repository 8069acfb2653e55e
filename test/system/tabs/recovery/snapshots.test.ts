import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import { readStoreFile } from '../../../../src/runtime/store/store-file.ts';
import { long } from '../../../support/scale.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { button } from '../controls.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/snapshots.ts';
import { get, idOf, openJoined, put, untilShare, untilShown } from '../rings.ts';

const PAGE = '/test/system/tabs/pages/snapshots.html';

/** Above 16 KiB, so it stays on disk. */
const LARGE = 'large '.repeat(20_000);

describe('snapshots in real browsers', () => {
  let lab: Lab;
  let browser: TabBrowser;

  before(async () => {
    lab = await Lab.start({ pages: { [OLD]: releasedPage('20463286') }, ...NO_GRACE });
    browser = await lab.launch();
  });
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  const address = (page: string, query = {}): string =>
    `${page}?${new URLSearchParams({ signaling: lab.signaling.url, ...query })}`;

  const backUp = (tab: Tab): Promise<number[]> =>
    tab.evaluate(async () => [
      ...new Uint8Array(await new Response(window.snapshots.backUp(window.ring!)).arrayBuffer()),
    ]);

  /** Restores in a new browser, and joins there. */
  async function replace(file: number[]): Promise<{ tab: Tab; lineage: string }> {
    const tab = await browser.openTab(address(PAGE, { wait: '' }), await browser.newContext());
    await tab.waitFor(() => 'snapshots' in window);
    const { lineage, second } = await tab.evaluate(
      async ([bytes, signaling]) => {
        const source = new Blob([Uint8Array.from(bytes)]);
        const options = { network: 'test', replace: true };
        const restored = await window.snapshots.restore(source, options);
        const again = (blob: Blob) =>
          window.snapshots.restore(blob, options).catch((error: { code: string }) => error.code);
        const codes = [
          await again(source),
          await again(new Blob(['a wrong file, such as a table'])),
        ];
        window.ring = await window.Tabring.join({ network: 'test', signaling, role: 'always-on' });
        return { lineage: restored.lineage, second: codes };
      },
      [file, lab.signaling.url] as const,
    );
    assert.deepEqual(second, ['exists', 'not-a-snapshot']);
    return { tab, lineage };
  }

  async function untilRestored(tabs: readonly Tab[], lineage: string): Promise<void> {
    for (const tab of tabs) {
      await tab.waitFor(id => window.ring?.lineage.id === id, { arg: lineage, timeoutMs: 60_000 });
      assert.deepEqual([await get(tab, 'large'), await get(tab, 'later')], [LARGE, undefined]);
    }
  }

  it('replaces a lost network: a tab of the last release follows, and a new one sets its store aside', async () => {
    const contexts = [await browser.newContext(), await browser.newContext()];
    const server = await openJoined(browser, address(PAGE, { role: 'always-on' }), contexts[0]);
    const old = await openJoined(browser, address(OLD), contexts[1]);
    await put(old, 'large', LARGE);
    const file = await backUp(server);
    await put(old, 'later', 'lost');
    // Its vote also brings the item of the write before it to the disk.
    await put(old, 'large', 'overwritten');
    const formerId = await idOf(server);
    await Promise.all([old.close(), server.close()]);

    const { tab, lineage } = await replace(file);
    const back = await openJoined(browser, address(PAGE), contexts[0]);
    const oldBack = await openJoined(browser, address(OLD), contexts[1]);
    await untilRestored([back, oldBack, tab], lineage);
    assert.deepEqual(await back.evaluate(() => window.reasons), ['restored']);
    await back.waitFor(() => window.isRetired, { what: 'the page is told of its retired store' });
    const exported = await back.evaluate(async () => {
      const [store] = await window.snapshots.retiredStores(window.ring!);
      const bytes = new Uint8Array(await (await store!.export()).arrayBuffer());
      await store!.discard();
      return {
        bytes: [...bytes],
        left: (await window.snapshots.retiredStores(window.ring!)).length,
      };
    });
    const { peer, records } = readStoreFile(Uint8Array.from(exported.bytes));
    assert.deepEqual([peer, exported.left], [formerId, 0]);
    assert.ok(records.some(({ table, key }) => table === 'items' && key === 'later'));
  });

  long(it)(
    'replaces a network whose open tabs, one of them of the last release, have their majority',
    async () => {
      const open = async (page: string, query = {}) =>
        openJoined(browser, address(page, query), await browser.newContext());
      // The server still has the mark of the previous test's network.
      const current = await open(PAGE, { afresh: '' });
      await put(current, 'large', LARGE);
      const file = await backUp(current);
      const old = await open(OLD);
      await untilShare(old, 1 / 2);
      await put(old, 'later', 'lost');
      // It has replicas of its own. Its peer is adopted, so that one page runs two peers of the former network.
      const spread = address(PAGE, { placement: 'spread' });
      const sibling = await openJoined(browser, spread, current.page.context());
      await sibling.waitFor(() => window.ring!.snapshot().replicas.activeCells >= 1_024);
      await sibling.close();
      const { tab, lineage } = await replace(file);
      await untilRestored([old, current, tab], lineage);
      await current.waitFor(
        async () => (await window.snapshots.retiredStores(window.ring!)).length > 0,
      );
    },
  );

  it('bring their files back, also if the page reloads before it joins', async () => {
    const open = async (): Promise<Tab> => {
      const tab = await browser.openTab(address(PAGE, { wait: '' }), context);
      await tab.waitFor(() => 'snapshots' in window);
      return tab;
    };
    const context = await browser.newContext();
    const first = await open();
    const id = await first.evaluate(async text => {
      window.ring = await window.Tabring.join({ network: 'album' });
      const added = await (await window.filesOfRing()).add(text.repeat(5));
      const snapshot = await new Response(window.snapshots.backUp(window.ring)).blob();
      await window.snapshots.restore(snapshot, { network: 'copy' });
      return added.id;
    }, LARGE);
    await first.close();

    const second = await open();
    const text = await second.evaluate(async file => {
      window.ring = await window.Tabring.join({ network: 'copy' });
      return (await (await window.filesOfRing()).blob(file)).text();
    }, id);
    assert.ok(text === LARGE.repeat(5));
  });

  it('are downloaded in the demo, and restored into a new network, without a server', async () => {
    const tab = await browser.openTab('/index.html?network=demo-test&signaling=');
    const { page } = tab;
    await untilShown(tab, 1);
    await tab.evaluate(() => document.querySelector('tab-ring')!.ring!.put('greeting', 'saved'));
    const downloading = page.waitForEvent('download');
    await button(page, 'Download a snapshot').press('Enter');
    const buffer = readFileSync(await (await downloading).path());
    const choose = async (bytes: Buffer): Promise<void> => {
      const choosing = page.waitForEvent('filechooser');
      await button(page, 'Restore one into a new network').press('Enter');
      await (await choosing).setFiles({ name: 'a.tabring', mimeType: '', buffer: bytes });
    };
    await choose(buffer.subarray(0, -1));
    await page.getByRole('alert').getByText('the snapshot is truncated').waitFor();
    await choose(buffer);
    const link = page.getByRole('link', { name: /^Open the network demo-test-copy-/ });
    await link.waitFor();
    await link.press('Enter');
    await page.waitForURL(/network=demo-test-copy-/);
    await page.locator('ring-store [part=keys]').getByText('saved').waitFor();
  });
});
