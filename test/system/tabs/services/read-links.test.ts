import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import type { Person, TestNetwork } from '../../../../src/testing/index.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../harness.ts';

/* Goal: a reader sees what members publish, also while none of them is online. Each context is a device. */

const PHOTO = 'a photo'.repeat(50_000);

const run = (tab: Tab, expression: string): Promise<unknown> => tab.page.evaluate(expression);

async function open(
  browser: TabBrowser,
  page: string,
  call: string,
  options: object,
): Promise<Tab> {
  const tab = await browser.openTab(
    `/test/system/tabs/pages/${page}.html`,
    await browser.newContext(),
  );
  await tab.page.waitForFunction(`'${call}' in window`);
  await run(tab, `${call}(${JSON.stringify(options)})`);
  return tab;
}

function member(browser: TabBrowser, { signaling }: Lab, network: string): Promise<Tab> {
  const options = { network, secret: 'the secret of this club', vault: true };
  return open(browser, 'read-link', 'openClub', { ...options, signaling: signaling.url });
}

async function untilShown(
  { page }: Pick<Tab, 'page'>,
  text: string,
  names = ['Lit', 'React', 'Vue'],
): Promise<void> {
  for (const name of names) await page.getByText(`${name}: ${text}`, { exact: true }).waitFor();
}

/** A view saves its copy in the background. */
async function untilCopies(tab: Tab, count: number): Promise<void> {
  const counting = `caches.open('tabring-views').then(cache => cache.keys()).then(keys => keys.length)`;
  for (let left = 300; left > 0 && (await run(tab, counting)) !== count; left--) await sleep(100);
  assert.equal(await run(tab, counting), count);
}

/** Playwright keeps all pages visible. */
function setHidden(page: Page, isHidden: boolean): Promise<void> {
  return page.evaluate(value => {
    Object.defineProperty(document, 'hidden', { value, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  }, isHidden);
}

async function untilWaiting({ signaling }: Lab, count: number): Promise<void> {
  const counting = async (): Promise<number> => {
    const metrics = await (await fetch(`${signaling.url}/metrics`)).text();
    return Number(/^tabring_signaling_readers (\d+)/m.exec(metrics)?.[1]);
  };
  // Less than a wait lasts, which would end these requests anyway.
  for (let left = 150; left > 0 && (await counting()) !== count; left--) await sleep(100);
  assert.equal(await counting(), count);
}

describe('a read link', () => {
  let lab: Lab;
  let net: TestNetwork;
  let browser: TabBrowser;

  before(async () => {
    lab = await Lab.start(NO_GRACE);
    net = await lab.network();
    browser = lab.browsers[0]!;
  });
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  it('is current when a test network has settled, frees its connection while hidden, and asks again after a sleep', async () => {
    const visit = async (person: Person, name: string, call: string, options: object) => {
      const page = await person.open(`/test/system/tabs/pages/${name}.html`);
      await page.waitForFunction(`'${call}' in window`);
      await page.evaluate(`${call}(${JSON.stringify({ ...options, signaling: '/signaling' })})`);
      return page;
    };
    const club = { network: 'club', secret: 'the secret of this club', vault: true };
    const ann = await visit(await net.person(), 'read-link', 'openClub', club);
    const secret = await ann.evaluate('shown.link()');
    const page = await visit(await net.person(), 'read-link-reader', 'openReader', { secret });
    const retitle = (title: string) => ann.evaluate(`games.put({ id: 'a', title: '${title}' })`);
    const seen = () =>
      page.evaluate(`games().get('a').then(({ title }) => [title, element.state.status])`);

    await retitle('Away');
    await net.settled();
    assert.deepEqual(await seen(), ['Away', 'online']);

    // The page has three views.
    await untilWaiting(lab, 3);
    await setHidden(page, true);
    await untilWaiting(lab, 0);
    await retitle('Home');
    await net.settled();
    assert.deepEqual(await seen(), ['Away', 'connecting']);

    // From now on a waiting request gets no answer, as on a connection that a router has forgotten.
    const silent = Promise.withResolvers<void>();
    let silentCount = 0;
    await page.route(/&wait$/, () => {
      silentCount += 1;
      if (silentCount === 3) silent.resolve();
    });
    await setHidden(page, false);
    await untilShown({ page }, 'Home');
    await silent.promise;

    // The date goes on during a sleep, and no event fires. The page's timer for a silent wait is far off.
    const asking = page.waitForRequest(/&known=[^&]*$/, { timeout: 20_000 });
    await page.evaluate(() => {
      const { now } = Date;
      Date.now = () => now() + 8 * 3_600_000;
    });
    assert.equal((await (await asking).response())?.status(), 200);
  });

  it('shows rows and a photo after a restart of the server, follows an edit, and ends when it is withdrawn', async () => {
    const ann = await member(browser, lab, 'team');
    const secret = await run(
      ann,
      `(async () => {
          const { id, size } = await files.add(new Blob(['a photo'.repeat(50_000)]));
          await games.insert({ id: 'a', title: 'Away', fee: 5, photo: { id, size } });
          await box.flush();
          // The photo has two pieces and a manifest.
          while ((await ring.vaultFiles.list('')).names.length < 3) await new Promise(next => setTimeout(next, 100));
          return shown.link();
        })()`,
    );
    await ann.close();
    await lab.stopSignaling();
    await lab.startSignaling();

    const reader = await open(browser, 'read-link-reader', 'openReader', {
      signaling: lab.signaling.url,
      secret,
    });
    await untilShown(reader, 'Away');
    await reader.page.getByText('This link can only read. Last change:').waitFor();
    assert.deepEqual(await run(reader, `games().get('a').then(Object.keys)`), [
      'id',
      'title',
      'photo',
    ]);
    assert.equal(await run(reader, `games().file('a', 'photo').then(blob => blob.text())`), PHOTO);
    assert.equal(await run(reader, `games().delete('a').catch(error => error.code)`), 'denied');
    assert.deepEqual(await run(reader, 'indexedDB.databases()'), []);
    await untilCopies(reader, 1);

    const bob = await member(browser, lab, 'team');
    await run(bob, `games.insert({ id: 'b', title: 'Home' })`);
    await untilShown(reader, 'Away,Home');

    await run(bob, 'shown.withdraw()');
    await untilShown(reader, 'withdrawn', ['React', 'Vue']);
    await reader.page.getByText('This link has been withdrawn.').waitFor();
    assert.equal(await reader.page.getByText('Away').count(), 0);
    await untilCopies(reader, 0);
  });

  it("names Chrome's permission for the local network, for members and readers, if a public page lacks it", async () => {
    const allowed = await member(browser, lab, 'choir');
    const secret = await run(allowed, 'shown.link()');

    const { host } = new URL(allowed.page.url());
    const outside = await lab.launch({ args: [`--ip-address-space-overrides=${host}=public`] });
    const context = await outside.newContext();
    await context.grantPermissions([]); // It denies all.
    const openPage = async (name: string, call: string): Promise<Page> => {
      const { page } = await outside.openTab(`/test/system/tabs/pages/${name}.html`, context);
      await page.waitForFunction(`'${call}' in window`);
      return page;
    };
    const options = JSON.stringify({ signaling: lab.signaling.url, secret });

    const joining = await openPage('read-link', 'openClub');
    const club = JSON.stringify({ network: 'choir', signaling: lab.signaling.url });
    const message = await joining.evaluate(`openClub(${club}).catch(error => error.message)`);
    assert.match(String(message), /denies this page access to the local network/);

    const reading = await openPage('read-link-reader', 'openReader');
    await reading.evaluate(`openReader(${options})`);
    await reading.waitForFunction(`/local network/.test(element.state.error?.message)`);
  });
});
