import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { NO_GRACE, withBrowser, type Lab, type Tab, type TabBrowser } from '../harness.ts';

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

function member(browser: TabBrowser, { signaling }: Lab): Promise<Tab> {
  const options = { network: 'club', secret: 'the secret of this club', vault: true };
  return open(browser, 'read-link', 'openClub', { ...options, signaling: signaling.url });
}

async function untilShown(
  { page }: Tab,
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

describe('a read link', () => {
  it('shows rows and a photo after a restart of the server, follows an edit, and ends when it is withdrawn', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await member(browser, lab);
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
      assert.equal(
        await run(reader, `games().file('a', 'photo').then(blob => blob.text())`),
        PHOTO,
      );
      assert.equal(await run(reader, `games().delete('a').catch(error => error.code)`), 'denied');
      assert.deepEqual(await run(reader, 'indexedDB.databases()'), []);
      await untilCopies(reader, 1);

      const bob = await member(browser, lab);
      await run(bob, `games.insert({ id: 'b', title: 'Home' })`);
      await untilShown(reader, 'Away,Home');

      await run(bob, 'shown.withdraw()');
      await untilShown(reader, 'withdrawn', ['React', 'Vue']);
      await reader.page.getByText('This link has been withdrawn.').waitFor();
      assert.equal(await reader.page.getByText('Away').count(), 0);
      await untilCopies(reader, 0);
    }));

  it('is offered by the task board, whose reader has no control that writes', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const { page } = await browser.openTab(
        // The first page links to this fragment.
        `/demo/tasks/index.html?signaling=${lab.signaling.url}#new`,
      );
      await page.getByRole('button', { name: 'Copy a read-only link' }).click();
      const link = await page.getByLabel('Read-only link').inputValue();
      const { page: reader } = await browser.openTab(link, await browser.newContext());
      await reader.getByText('No cards yet.').first().waitFor();

      await page.getByLabel('New card').first().fill('Buy paint');
      await page.keyboard.press('Enter');
      await reader.getByText('Buy paint').waitFor();
      assert.equal(await reader.locator('main :is(button, input, [draggable])').count(), 0);

      await page.getByRole('button', { name: 'Withdraw it' }).click();
      await reader.getByText('This link has been withdrawn.').waitFor();
      assert.equal(await reader.getByText('Buy paint').count(), 0);
    }));
});
