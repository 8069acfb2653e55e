import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import type * as Elements from '../../../../src/elements/index.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { Lab, NO_GRACE, withContext, type Tab, type TabBrowser } from '../harness.ts';
import { untilShown } from '../rings.ts';

/** The page of docs/reference/elements.md: nothing but the one file and two elements. */
const PAGE = `<script type="module" src="/tabring-elements.js"></script>
<tab-ring network="demo"><ring-view></ring-view></tab-ring>`;

/** Two scripts that each bring a copy of the file, as two plugins of one page may. */
const TWICE = `<tab-ring network="twice" store="memory"><ring-status></ring-status></tab-ring>
<script type="module">
  import * as first from '/tabring-elements.js';
  window.first = first;
</script>
<script type="module">
  import * as second from '/tabring-elements.js?second';
  window.second = second;
</script>`;

const FRAME = `<iframe sandbox="allow-scripts" srcdoc='<tab-ring network="frame"></tab-ring>'></iframe>`;

const STATUS = `<script type="module" src="/tabring-elements.js"></script>
<tab-ring network="status"><ring-status></ring-status></tab-ring>`;

const SHARED = `<!doctype html><title>shared</title>
<tab-ring network="shared"><ring-view></ring-view></tab-ring>
<script>document.querySelector('tab-ring').setAttribute('signaling', location.search.slice(1))</script>
<script type="module" src="/tabring-elements.js"></script>`;

const PAGES = {
  '/page.html': PAGE,
  '/twice.html': TWICE,
  '/frame.html': FRAME,
  '/status.html': STATUS,
  '/shared.html': SHARED,
};

type Copies = { readonly [name in 'first' | 'second']: typeof Elements };

const FILE = join(DIST, 'tabring-elements.js');

/** What the view in the page shows: the words in its middle, and the peers on the circle. */
function shown(tab: Tab): Promise<{ words: string; peers: string[]; count: number }> {
  return tab.evaluate(() => {
    const root = document.querySelector('ring-view')?.shadowRoot;
    const options = [...(root?.querySelectorAll('[role=option]') ?? [])];
    return {
      words: root?.querySelector('[part=centre]')?.textContent?.replace(/\s+/g, ' ').trim() ?? '',
      peers: options.map(option => option.getAttribute('aria-label') ?? ''),
      count: options.filter(option => !option.classList.contains('unconfirmed')).length,
    };
  });
}

describe('the built elements', () => {
  let lab: Lab;
  let browser: TabBrowser;

  before(async () => {
    buildPackage();
    lab = await Lab.start({ folder: DIST, pages: PAGES, ...NO_GRACE });
    browser = await lab.launch();
  });
  after(() => lab.close());

  it('count the open tabs of two browsers, one of which runs the peer of a closed tab', () =>
    withContext(browser, async context => {
      await using elsewhere = await browser.newContext();
      const path = `/shared.html?${lab.signaling.url}`;
      const holder = await browser.openTab(path, context);
      await untilShown(holder, 1);
      const tabs = [await browser.openTab(path, context), await browser.openTab(path, elsewhere)];
      for (const tab of tabs) await untilShown(tab, 3);
      await holder.page.close();
      for (const tab of tabs) {
        await tab.page.getByRole('option', { name: 'from a closed tab' }).waitFor();
        await untilShown(tab, 3);
        assert.equal((await shown(tab)).words, '2 peers');
      }
    }));

  it('make a ring out of one script and two elements, on a static host', () =>
    withContext(browser, async context => {
      const first = await browser.openTab('/page.html', context);
      await untilShown(first, 1);
      const second = await browser.openTab('/page.html', context);
      for (const tab of [first, second]) {
        await untilShown(tab, 2);
        const { words, peers, count } = await shown(tab);
        assert.equal(words, '2 peers');
        assert.equal(count, 2);
        assert.equal(peers.filter(label => label.startsWith('You, peer')).length, 1);
        assert.equal(peers.filter(label => label.includes('your successor')).length, 1);
      }
      // The element hands out the peer: the page's own scripts need nothing else.
      const value = await second.evaluate(async () => {
        await customElements.whenDefined('tab-ring');
        const ring = await document.querySelector('tab-ring')!.ready;
        await ring.put('greeting', 'hello');
        return ring.get('greeting');
      });
      assert.equal(value, 'hello');
      await second.close();
      await untilShown(first, 1);
    }));

  it('may come twice in one page: both copies work, with one set of elements', () =>
    withContext(browser, async context => {
      const tab = await browser.openTab('/twice.html', context);
      await tab.waitFor(() => 'first' in window && 'second' in window, { what: 'both are loaded' });
      const found = await tab.evaluate(async () => {
        const { first, second } = window as unknown as Copies;
        const element = document.querySelector('tab-ring')!;
        const ring = await element.ready;
        const other = await second.Tabring.join({ network: 'twice', store: 'memory' });
        await ring.put('from', 'the first');
        return {
          areTwo: first.Tabring !== second.Tabring,
          isInstance: [first, second].map(copy => element instanceof copy.TabRing),
          isMade: new second.RingStatusElement() instanceof first.RingStatusElement,
          read: await other.get('from'),
        };
      });
      assert.deepEqual(found, {
        areTwo: true,
        isInstance: [true, true],
        isMade: true,
        read: 'the first',
      });
    }));

  it('work on a page opened from disk that has them inside itself', () =>
    withContext(browser, async context => {
      const folder = temporaryFolder();
      writeFileSync(join(folder, 'page.html'), '<tab-ring network="disk"></tab-ring>');
      const tabs = await browser.openTabs(
        2,
        pathToFileURL(join(folder, 'page.html')).href,
        context,
      );
      for (const tab of tabs) await tab.page.addScriptTag({ path: FILE, type: 'module' });
      for (const tab of tabs) {
        await tab.waitFor(() => document.querySelector('tab-ring')?.ring?.status === 'joined');
      }
    }));

  it('say why they keep nothing in a sandboxed frame', () =>
    withContext(browser, async context => {
      const tab = await browser.openTab('/frame.html', context);
      const frame = tab.page.frames()[1]!;
      await frame.addScriptTag({ path: FILE, type: 'module' });
      const alert = frame.getByRole('alert');
      await alert.waitFor();
      assert.match(await alert.innerText(), /sandboxed frame.*allow-same-origin.*store: 'memory'/);
    }));

  it('found nothing on plain http, unless the page asks to keep its data in memory', async () => {
    // Not a name that browsers trust, as they do localhost.
    const mapped = await lab.launch({
      args: ['--host-resolver-rules=MAP plain.test 127.0.0.1, MAP * ~NOTFOUND'],
    });
    const tab = await mapped.openTab(lab.url.replace('127.0.0.1', 'plain.test') + 'status.html');
    await tab.page.getByText(/cannot store data, because it was not loaded over https/).waitFor();

    await tab.evaluate(() => document.querySelector('tab-ring')!.setAttribute('store', 'memory'));
    const caveat = tab.page.getByText(
      'not loaded over https, so this tab keeps data in memory only',
    );
    await caveat.waitFor();
  });
});
