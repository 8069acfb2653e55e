import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import type { RingDrive } from '../../../../src/apps/drive/elements/index.ts';
import { unzip } from '../../../apps/drive/world.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { assertAccessible } from '../accessible.ts';
import { button } from '../controls.ts';
import { Lab, NO_GRACE, type TabBrowser } from '../harness.ts';

const HTML_NAME = '<img src=x onerror=alert(1)>.html';
const TRIP: Readonly<Record<string, Buffer>> = {
  'Cafe\u0301 🎉.txt': Buffer.from('<b>bold</b>'),
  [HTML_NAME]: Buffer.from('<script>alert(1)</script>'),
  '..\\CON.bin': randomBytes(300_000),
  'day 1/empty.txt': Buffer.alloc(0),
};

const dialogOf = (page: Page): Locator => page.getByRole('dialog');

async function downloaded(page: Page, control: Locator): Promise<Buffer> {
  const [download] = await Promise.all([page.waitForEvent('download'), control.click()]);
  return readFileSync(await download.path());
}

/** Drops paths of this machine on an element, as the system's file manager does. */
async function drop(target: Locator, files: string[]): Promise<void> {
  const { x, y } = (await target.boundingBox())!;
  const session = await target.page().context().newCDPSession(target.page());
  const data = { items: [], files, dragOperationsMask: 1 };
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
    await session.send('Input.dispatchDragEvent', { type, x: x + 20, y: y + 10, data });
  }
}

describe('the demo', () => {
  const folder = temporaryFolder();
  let lab: Lab;
  let browser: TabBrowser;
  let ann: Page;
  let bob: Page;

  /** Opens a page in a new browser context, which has a disk of its own. */
  async function visit(path: string, query = ''): Promise<Page> {
    const address = `${path}?signaling=${encodeURIComponent(lab.signaling.url)}${query}`;
    return (await browser.openTab(address, await browser.newContext())).page;
  }

  async function visitDrive(): Promise<Page> {
    const page = await visit('/demo/drive/');
    await button(page, 'Add files').waitFor();
    return page;
  }

  before(async () => {
    mkdirSync(join(folder, 'Trip/none'), { recursive: true });
    for (const [path, bytes] of Object.entries(TRIP)) {
      mkdirSync(dirname(join(folder, 'Trip', path)), { recursive: true });
      writeFileSync(join(folder, 'Trip', path), bytes);
    }
    lab = await Lab.start(NO_GRACE);
    browser = await lab.launch();
    ann = await visitDrive();
    bob = await visitDrive();
  });
  // The pages show their errors instead of throwing them.
  afterEach(async () => {
    for (const { page, name } of browser.tabs.filter(tab => !tab.page.isClosed())) {
      const alerts = (await page.locator('[role=alert], .editor .said').allInnerTexts()).join('');
      if (alerts !== '') console.log(`${name} shows: ${alerts}`);
    }
  });
  after(() => lab.close());

  it('takes a dropped folder, and another browser shows its names as text and zips it', async () => {
    await button(ann, 'Ring.png').waitFor();
    await drop(ann.locator('ring-drive thead'), [join(folder, 'Trip')]);
    await ann.getByText('Added 4 files.').waitFor();
    await button(bob, 'Trip').click();
    await bob.getByRole('row', { name: 'CON.bin' }).getByText('Kept in 2 browsers').waitFor();
    await button(bob, HTML_NAME).click();
    await dialogOf(bob).getByText('<script>alert(1)</script>').waitFor();
    await assertAccessible(bob, 'a preview');
    assert.deepEqual(
      await downloaded(bob, bob.getByRole('link', { name: 'Download' })),
      TRIP[HTML_NAME],
    );
    await bob.keyboard.press('Escape');

    const entries = unzip(await downloaded(bob, button(bob, 'Download zip')));
    assert.deepEqual(Object.fromEntries(entries), {
      'Caf\u00e9 🎉.txt': TRIP['Cafe\u0301 🎉.txt'],
      '_img src=x onerror=alert(1)_.html': TRIP[HTML_NAME],
      '.._CON.bin': TRIP['..\\CON.bin'],
      'day 1/': Buffer.alloc(0),
      'day 1/empty.txt': Buffer.alloc(0),
      'none/': Buffer.alloc(0),
    });
  });

  it('renames, moves, deletes and restores by keyboard', async () => {
    const { keyboard } = bob;
    const press = async (...keys: string[]): Promise<void> => {
      for (const key of keys) await keyboard.press(key);
    };
    await button(bob, 'Actions for day 1').focus();
    await press('ArrowDown', 'Enter', 'Tab', 'Tab', 'Tab', 'Enter');
    await keyboard.type('../up');
    await press('Enter');
    await dialogOf(bob).getByText('A name must not contain "/"').waitFor();
    await press('Control+A');
    await keyboard.type('day 2');
    await press('Enter');
    await button(bob, 'Actions for day 2').and(bob.locator(':focus')).waitFor();

    await press('Enter', 'Tab', 'Tab', 'Tab', 'Tab', 'Enter');
    await button(dialogOf(bob), 'day 1').waitFor();
    await press('Tab', 'Enter');
    await dialogOf(bob).getByText('No folders here').waitFor();
    await button(bob, 'Move here').press('Enter');
    await button(bob, 'day 2').waitFor({ state: 'detached' });
    await button(bob, 'Trip').and(bob.locator(':focus')).waitFor();

    await button(bob, 'Actions for day 1').press('Enter');
    await button(dialogOf(bob), 'Delete').press('Enter');
    await button(bob, 'Undo').waitFor();
    await button(bob, 'Trash').press('Enter');
    await button(bob, 'Restore Trip/day 1').press('Enter');
    await bob.getByText('The trash is empty').waitFor();
    await button(bob, 'Drive').press('Enter');
  });

  it('plays a film from another browser, and publishes a folder as a site', async () => {
    await button(ann, 'Add a sample film').click();
    await button(bob, 'Film.webm').click();
    const video = bob.locator('video');
    assert.doesNotMatch((await video.getAttribute('src'))!, /^blob:/);
    await video.evaluate(async (element: HTMLVideoElement) => {
      Object.assign(element, { muted: true, currentTime: 7.7 });
      await element.play();
      await new Promise(resolve => element.addEventListener('ended', resolve));
    });
    await bob.keyboard.press('Escape');

    await button(ann, 'Actions for Site').click();
    await button(dialogOf(ann), 'Publish').click();
    await ann.getByText('Published 3 files as “Site”.').waitFor();
    const shows = async (): Promise<boolean> => {
      const texts = bob.frames().map(frame => frame.getByText(/origin is .*\.localhost/).count());
      return (await Promise.allSettled(texts)).some(each => 'value' in each && each.value > 0);
    };
    assert.ok(await untilTrue(shows, Boolean, 20_000));
  });

  it('publishes another folder of the same name beside that site', async () => {
    await bob.locator('ring-drive').evaluate(async ({ drive }: RingDrive) => {
      await drive!.write('Bob/Site/index.html', 'of Bob');
    });
    await button(bob, 'Bob').click();
    await button(bob, 'Actions for Site').waitFor();
    await button(bob, 'Ring.png').waitFor({ state: 'detached' });
    await button(bob, 'Actions for Site').click();
    await button(dialogOf(bob), 'Publish').click();
    await bob.getByText('Published 1 file as “Site 2”.').waitFor();
    await button(bob, 'Drive').click();

    // The first folder still updates its own site.
    await ann.locator('ring-drive').evaluate(async ({ drive }: RingDrive) => {
      await drive!.write('Site/more.txt', 'more');
    });
    await button(ann, 'Actions for Site').click();
    await button(dialogOf(ann), 'Publish').click();
    await ann.getByText('Published 4 files as “Site”.').waitFor();
    const sites = await ann.locator('drive-sites option').allTextContents();
    assert.deepEqual(sites, ['Site', 'Site 2']);
  });

  it('shows thumbnails, sorts, searches, and deletes or moves a selection with one undo', async () => {
    const names = (): Promise<string[]> => bob.locator('tr[data-file] bdi').allTextContents();
    await bob
      .locator('tr', { hasText: 'Ring.png' })
      .locator('img')
      .evaluate((image: HTMLImageElement) => image.decode());
    const before = await names();
    await button(bob, 'Name').click();
    assert.deepEqual(await names(), before.toReversed());
    await button(bob, 'Name').click();
    await bob.getByLabel('Search this folder').fill('RING.p');
    assert.deepEqual(await names(), ['Ring.png']);
    await bob.getByLabel('Search this folder').clear();
    for (const name of ['Ring.png', 'Film.webm']) await bob.getByLabel(`Select ${name}`).check();
    await button(bob, 'Delete 2 items').click();
    await bob.getByText('Moved 2 items to the trash.').waitFor();
    await button(ann, 'Ring.png').waitFor({ state: 'detached' });
    await button(bob, 'Undo').click();
    for (const name of ['Ring.png', 'Film.webm']) await button(ann, name).waitFor();
    for (const name of ['Ring.png', 'Film.webm']) await bob.getByLabel(`Select ${name}`).check();
    await button(bob, 'Ring.png').dragTo(button(bob, 'Site'));
    await bob.getByText('Moved 2 items to “Site”.').waitFor();
    await button(ann, 'Film.webm').waitFor({ state: 'detached' });
    await button(bob, 'Undo').click();
    await bob.getByText('Moved 2 items back.').waitFor();
  });

  it('backs a folder up, and restores it in another browser', async () => {
    // A backup needs two other browsers, so the third one is opened first.
    const [owner, fresh] = [bob, await visitDrive()];
    await owner.getByLabel('Account', { exact: true }).fill('cat');
    await owner.getByText('A backup needs three browsers').waitFor();
    await owner.getByLabel('Passphrase').fill('my own words');
    await button(owner, 'Create account').click();
    await owner.getByText('No account was created').waitFor();
    await owner.getByLabel('Passphrase').clear();
    await button(owner, 'Create account').click();
    const passphrase = await owner.locator('#passphrase').innerText();
    await button(owner, 'Actions for Trip').click();
    await button(dialogOf(owner), 'Back up').click();
    await owner.getByText('Saved 4 files.').waitFor();
    await assertAccessible(owner, 'with a backup and a site');

    await fresh.getByLabel('Account', { exact: true }).fill('cat');
    await fresh.getByLabel('Passphrase').fill(passphrase);
    await fresh.keyboard.press('Enter');
    await button(fresh, 'Restore to drive').click();
    await fresh.getByText('Restored 4 files to “Restored/Trip”.').waitFor();
    const entries = unzip(await downloaded(fresh, button(fresh, 'Zip')));
    assert.deepEqual(entries.get('.._CON.bin'), TRIP['..\\CON.bin']);
    assert.ok(entries.has('day 1/day 2/'));
  });

  it('stays on its page when a download fails, and zips the other files', async () => {
    const href = await ann.locator('ring-drive').evaluate(async ({ drive }: RingDrive) => {
      const { files, name } = drive!;
      await drive!.write('Mail/good.txt', 'good');
      const { id, file } = await drive!.write('Mail/gone.txt', 'gone');
      await files.unpin(file, `drive/${name}/${id}`);
      await files.free([file]);
      return files.url(file, { download: 'gone.txt' });
    });
    await button(bob, 'Mail').click();
    await button(bob, 'gone.txt').click();
    await bob.getByRole('link', { name: 'Download' }).click();
    await bob
      .locator('.activity')
      .getByText('The content of this file has been deleted.')
      .waitFor();

    const [answered, failed] = [bob.waitForResponse(href), bob.waitForEvent('download')];
    await bob.evaluate(url => location.assign(url), href);
    assert.equal((await answered).status(), 204);
    // Chromium lists it as a download that has failed.
    assert.notEqual(await (await failed).failure(), null);
    const entries = unzip(await downloaded(bob, button(bob, 'Download zip')));
    assert.deepEqual([...entries.keys()], ['good.txt', 'MISSING FILES.txt']);
    await bob.getByText('“gone.txt” is missing.').waitFor();
  });

  it('loads the code for files into the wiki with its first picture', async () => {
    await Promise.all(browser.tabs.map(({ page }) => page.context().close()));
    const edit = '&empty#view=edit&title=Garden';
    const writer = await visit('/demo/wiki/', edit);
    const text = writer.getByLabel('Text', { exact: true });
    await text.fill('A rose: ');
    const reader = await visit('/demo/wiki/', '&empty#view=page&title=Garden');
    const scripts = await writer.evaluate(async () => {
      const urls = performance.getEntriesByType('resource').map(({ name }) => name);
      const loaded = urls.filter(url => url.endsWith('.js'));
      return (await Promise.all(loaded.map(async url => (await fetch(url)).text()))).join();
    });
    assert.match(scripts, /CollectionError/);
    assert.doesNotMatch(scripts, /(Files|Drive|Backup|Grant)Error/);

    const pick = (name: string, buffer: Buffer): Promise<void> =>
      writer.locator('input[type=file]').setInputFiles({ name, mimeType: 'image/png', buffer });
    await pick('text.png', Buffer.from('no picture'));
    await writer.getByText('“text.png” was not added. A picture must be').waitFor();
    await pick(
      '<b>[rose].png',
      await writer.screenshot({ clip: { x: 0, y: 0, width: 600, height: 300 } }),
    );
    await writer.getByText('Added “<b>[rose].png”.').waitFor();
    await text.press('Control+Enter');
    const width = await reader
      .getByRole('img', { name: '<b> rose' })
      .evaluate((image: HTMLImageElement) => image.decode().then(() => image.naturalWidth));
    assert.equal(width, 600);
  });
});
