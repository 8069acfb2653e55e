import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { after, afterEach, before, describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { Lab, NO_GRACE, type TabBrowser } from '../harness.ts';

/* Goal: a person's groups reach their other device, and outlast its storage. Each context is a device. */

const PORTO = '<b>Porto</b>';

const press = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();

const sees = (page: Page, text: string): Promise<void> => page.getByText(text).waitFor();

const titlesOf = (page: Page): Promise<string[]> => page.locator('ring-links a b').allInnerTexts();

/** Passkeys need a domain name. */
function startPageOf(lab: Lab): string {
  const url = new URL('/test/system/tabs/pages/my-groups.html', lab.url);
  url.hostname = 'localhost';
  url.searchParams.set('signaling', lab.signaling.url);
  return url.href;
}

async function newDevice(browser: TabBrowser, url: string): Promise<Page> {
  const { page } = await browser.openTab(url, await browser.newContext());
  await sees(page, 'No groups on this device yet.');
  return page;
}

/** Gives the page Chromium's virtual authenticator. Returns a function that clears the site's data, and loads it again. */
async function addAuthenticator(page: Page): Promise<() => Promise<void>> {
  const session = await page.context().newCDPSession(page);
  await session.send('WebAuthn.enable');
  await session.send('WebAuthn.addVirtualAuthenticator', {
    options: {
      protocol: 'ctap2',
      ctap2Version: 'ctap2_1',
      transport: 'internal',
      hasResidentKey: true,
      hasUserVerification: true,
      isUserVerified: true,
      hasPrf: true,
    },
  });

  return async () => {
    const { origin } = new URL(page.url());
    await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' });
    await page.reload();
  };
}

async function pairingLinkOf(page: Page): Promise<string> {
  await press(page, 'Pair another device');
  await page.getByRole('img', { name: 'QR code of the pairing link' }).waitFor();
  const link = await page.getByLabel('Pairing link', { exact: true }).inputValue();
  await press(page, 'Hide the code');
  return link;
}

describe("a person's groups", () => {
  let lab: Lab;
  let browser: TabBrowser;

  before(async () => {
    lab = await Lab.start(NO_GRACE);
    browser = await lab.launch();
  });
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  it('reach a paired phone, follow a changed link, and come back by a passkey', async () => {
    const phone = await newDevice(browser, startPageOf(lab));
    const clearPhone = await addAuthenticator(phone);
    await assertAccessible(phone, 'empty');
    await press(phone, 'Create a passkey');
    await sees(phone, 'The passkey is ready.');
    const link = await pairingLinkOf(phone);

    // The laptop has two groups, and pairs by the keyboard.
    const laptop = await newDevice(browser, startPageOf(lab));
    await laptop.evaluate(`create('Lisbon').then(() => create('${PORTO}'))`);
    await laptop.evaluate(`links.setName('Ann')`);
    await laptop.goto(link);
    await sees(laptop, 'That includes the 2 groups that you have now.');
    await assertAccessible(laptop, 'asking');
    await laptop.keyboard.press('Tab');
    await laptop.keyboard.press('Enter');
    await sees(laptop, 'This device is paired.');

    await phone.reload();
    for (const text of ['React: 2', 'Vue: 2', 'Lisbon']) await sees(phone, text);
    assert.equal(await phone.evaluate(`visit('Lisbon')`), 'Lisbon');
    await phone.evaluate('ring.close()');

    const secret = await laptop.evaluate<string>(`visit('Lisbon').then(() => links.change(ring))`);
    await laptop.evaluate('ring.close().then(() => links.sync())');
    const person = await laptop.evaluate('[links.state.id, links.state.name]');

    await clearPhone();
    await sees(phone, 'No groups on this device yet.');
    await press(phone, 'Use my passkey');
    await sees(phone, 'This device is paired.');
    assert.deepEqual(await titlesOf(phone), [PORTO, 'Lisbon']);
    assert.deepEqual(await phone.evaluate('[links.state.id, links.state.name]'), person);
    const href = await phone.getByRole('link', { name: 'Lisbon' }).getAttribute('href');
    assert.equal(new URL(href!).hash, `#${secret}`);
    assert.equal(await phone.evaluate(`visit('Lisbon')`), 'Lisbon');
    await phone.evaluate('ring.close()');

    // Leaving on the laptop erases the phone's data, and unpairing ends the passkey.
    const id = await phone.evaluate<string>('ring.storagePrefix');
    const hasData = `indexedDB.databases().then(all => all.some(({ name }) => name.startsWith('${id}')))`;
    assert.equal(await phone.evaluate(hasData), true);
    await laptop.evaluate(`links.leave('${id}').then(() => links.sync())`);
    await phone.evaluate('links.sync()');
    assert.deepEqual([await titlesOf(phone), await phone.evaluate(hasData)], [[PORTO], false]);

    await laptop.evaluate('links.unpair()');
    await phone.evaluate('links.sync()');
    await sees(phone, 'This device is no longer paired.');
    await press(phone, 'Use my passkey');
    await sees(phone, 'This pairing link or passkey no longer works.');
  });

  // `services/links/invariants.test.ts` ends the former code for all its holders.
  long(it)(
    'end a former code and its passkey when a paired device opens another link',
    async () => {
      const phone = await newDevice(browser, startPageOf(lab));
      const clearPhone = await addAuthenticator(phone);
      await press(phone, 'Create a passkey');
      await sees(phone, 'The passkey is ready.');

      const tablet = await newDevice(browser, await pairingLinkOf(phone));
      assert.doesNotMatch(await tablet.getByRole('alertdialog').innerText(), /pair again/);
      await press(tablet, 'Pair this device');
      await sees(tablet, 'This device is paired.');

      const laptop = await newDevice(browser, startPageOf(lab));
      await phone.goto(await pairingLinkOf(laptop));
      await sees(phone, 'must pair again. Your passkey will stop working too.');
      await press(phone, 'Pair this device');
      await sees(phone, 'This device is paired.');
      await phone.evaluate('links.sync()');

      await tablet.evaluate('links.sync()');
      await sees(tablet, 'This device is no longer paired.');
      assert.equal(await tablet.getByText('This device is paired.').count(), 0);
      await assertAccessible(tablet, 'unpaired');

      await clearPhone();
      await pairingLinkOf(phone);
      await press(phone, 'Use my passkey');
      await sees(phone, 'This ends your earlier pairing link.');
      await press(phone, 'Continue');
      await sees(phone, 'This pairing link or passkey no longer works.');
      assert.equal(await phone.evaluate('links.sync().then(() => links.state.isPaired)'), true);
    },
  );

  // `services/links/invariants.test.ts` restores the vaults of a simulated server.
  long(it)('keep a code ended that a backup of the server brings back', async () => {
    const backup = temporaryFolder();
    const laptop = await newDevice(browser, startPageOf(lab));
    const link = await pairingLinkOf(laptop);
    await laptop.goto('about:blank');
    await lab.stopSignaling();
    cpSync(lab.vaultsFolder, backup, { recursive: true });
    await lab.startSignaling();

    await laptop.goto(startPageOf(lab));
    await laptop.evaluate('links.unpair()');
    await laptop.goto('about:blank');
    await lab.stopSignaling();
    rmSync(lab.vaultsFolder, { recursive: true });
    cpSync(backup, lab.vaultsFolder, { recursive: true });
    await lab.startSignaling();

    await laptop.goto(startPageOf(lab));
    await laptop.evaluate('links.sync()');
    const finder = await newDevice(browser, link);
    await press(finder, 'Pair this device');
    await sees(finder, 'This pairing link or passkey no longer works.');
  });

  // `services/links/invariants.test.ts` has a stranger's code and an application's own list.
  long(it)(
    "give nothing to a stranger whose pairing link is only opened, and take an application's own list",
    async () => {
      const stranger = await newDevice(browser, startPageOf(lab));
      const link = await pairingLinkOf(stranger);

      const ann = await newDevice(browser, link);
      await ann.getByRole('alertdialog').waitFor();
      assert.equal(new URL(ann.url()).hash, '');
      const secret = await ann.evaluate<string>(`create('Lisbon')`);
      const listed = await ann.evaluate<{ isPaired: boolean }>('links.state');
      await ann.keyboard.press('Enter'); // The focus is on "Cancel".
      await ann.getByRole('alertdialog').waitFor({ state: 'detached' });

      for (const page of [ann, stranger]) await page.evaluate('links.sync()');
      assert.deepEqual([await ann.evaluate('links.state'), listed.isPaired], [listed, false]);
      assert.deepEqual(await titlesOf(stranger), []);

      // An imported group has the id that its ring gives it.
      await ann.evaluate(`links.import([{ secret: '${secret}', title: 'Former title' }])`);
      assert.deepEqual(await titlesOf(ann), ['Lisbon']);

      const field = ann.getByLabel('Paste it here');
      await field.fill('Lisbon');
      await field.press('Enter');
      await sees(ann, 'This is not the link of a group.');
      await field.fill(`Join us: https://elsewhere.invalid/#/${secret}/share`);
      await field.press('Enter');
      await ann.waitForURL(`${startPageOf(lab)}#${secret}`);

      await assert.rejects(ann.evaluate('links.forget()'), /only this device has the whole list/);
      await ann.evaluate('links.forget({ force: true })');
      await sees(ann, 'No groups on this device yet.');
      assert.deepEqual(await ann.evaluate('indexedDB.databases()'), []);
    },
  );
});
