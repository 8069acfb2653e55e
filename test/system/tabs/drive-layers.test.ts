import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { ODD_NAMES } from '../../apps/drive/world.ts';
import { isLong } from '../../support/scale.ts';
import { Firefox, WITH_FIREFOX } from './firefox-browser.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from './harness.ts';
import type {} from './pages/drive.ts';

const PAGE = '/test/system/tabs/pages/drive.html';
const FILE_COUNT = isLong ? 1_000 : 30;

/** Whether a file of a browser's profile contains the text, in one of the encodings that Chromium stores. */
function isOnDisk(profile: string, text: string): boolean {
  const entries = readdirSync(join(profile, 'Default'), { recursive: true, withFileTypes: true });
  return entries.some(entry => {
    try {
      const bytes = entry.isFile() && readFileSync(join(entry.parentPath, entry.name));
      return bytes && (bytes.includes(text) || bytes.includes(text, 0, 'utf16le'));
    } catch (error) {
      // The browser is running, and has removed a temporary file since the folder was listed.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw error;
    }
  });
}

describe('in real browsers', () => {
  let lab: Lab;
  let browser: TabBrowser;
  /** The only member of the ring, in a browser whose profile is on disk. */
  let keeper: Tab;

  const optionsOf = (role: 'member' | 'guest', space: number) =>
    ({ network: 'drive', signaling: lab.signaling.url, role, space }) as const;

  async function open(
    role: 'member' | 'guest',
    space: number,
    context?: BrowserContext,
  ): Promise<Tab> {
    const tab = await browser.openTab(PAGE, context);
    await tab.evaluate(options => window.openDrive(options), optionsOf(role, space));
    return tab;
  }

  before(async () => {
    lab = await Lab.start(NO_GRACE);
    browser = await lab.launch({ profile: true });
    keeper = await open('member', 1e9);
  });
  after(() => lab.close());

  it(`a new profile restores ${FILE_COUNT} files, and the keeper has seen none of them`, async t => {
    const context = await browser.newContext();
    const owner = await open('guest', 1e9, context);
    const saved = await owner.evaluate(
      async ([count, names]) => {
        const { files, backups, blobOf, hashesOf } = window.opened;
        const folder = Array.from({ length: count }, (_, i) => ({
          path: `PRIVATE-NAME-${i % 10}/${names[i] ?? `PRIVATE-NAME-${i}.bin`}`,
          data: blobOf('PRIVATE-CONTENT', (i * 7_919) % 60_000),
        }));
        const { backup, passphrase } = await backups.createBackup(files, { account: 'ann' });
        const label = 'PRIVATE-LABEL';
        const first = await backup.save(folder, { label });
        const sent = files.metrics().bytesOut;
        folder[20]!.data = blobOf('PRIVATE-CHANGE', 3_000);
        const changed = [...folder, { path: 'empty folder' }];
        const second = await backup.save(changed, { label });
        const sentAgain = files.metrics().bytesOut - sent;
        return { passphrase, first, second, sent, sentAgain, hashes: await hashesOf(changed) };
      },
      [FILE_COUNT, [...ODD_NAMES, 'Cafe\u0301.txt']] as const,
    );
    await context.close();
    const { passphrase, first, second, sent, sentAgain, hashes } = saved;
    t.diagnostic(`${first.size} bytes saved; sent ${sent}, then ${sentAgain}`);
    assert.ok(sent >= first.size);
    assert.ok(Math.max(sentAgain, second.addedBytes) < 0.02 * sent);

    const fresh = await open('guest', 0, await browser.newContext());
    const restored = await fresh.evaluate(async words => {
      const { files, backups, hashesOf } = window.opened;
      const backup = await backups.openBackup(files, { account: 'ann', passphrase: words });
      return hashesOf(backup.restore((await backup.snapshots())[0]!));
    }, passphrase);
    assert.equal(Object.keys(restored).length, FILE_COUNT + 1);
    assert.deepEqual(restored, hashes);

    // The control: the search finds a name and a content that are not encrypted.
    await fresh.evaluate(async () => {
      const { files, team, blobOf } = window.opened;
      await team.mkdir('PLAIN-NAME');
      await files.kept((await files.add(blobOf('PLAIN-CONTENT', 600_000), { elsewhere: true })).id);
    });
    await fresh.close();
    const texts = [
      'PLAIN-NAME',
      'PLAIN-CONTENT',
      'age-encryption.org/v1',
      'PRIVATE-NAME',
      'PRIVATE-C',
      'PRIVATE-LABEL',
      passphrase,
    ];
    const found = texts.map(text => isOnDisk(browser.profile!, text));
    assert.deepEqual(found, [true, true, true, false, false, false, false]);
  });

  it('a key outlasts a reload, and a holder serves it only with a grant', async () => {
    const context = await browser.newContext();
    const earlier = await open('guest', 0, context);
    const key = await earlier.evaluate(() => window.opened.grants.key);
    await earlier.close();
    const reader = await open('guest', 0, context);
    const [first, second] = await keeper.evaluate(async () => {
      const { files, grants, guarded, blobOf } = window.opened;
      const added = await Promise.all([1, 2].map(() => files.add(blobOf('', 9_000))));
      for (const { id } of added) guarded.set(id, `${grants.key}/photos/${id}`);
      return added.map(({ id }) => id) as [string, string];
    });
    const read = (file: string): Promise<unknown> =>
      reader.evaluate(
        id =>
          window.opened.files.blob(id).then(
            ({ size }) => size,
            (error: { code: string }) => error.code,
          ),
        file,
      );
    assert.equal(await read(first), 'denied');
    const grant = await keeper.evaluate(to => {
      const { grants } = window.opened;
      const resource = `${grants.key}/photos`;
      return grants.issue({ to, resource, actions: ['read'], expires: Date.now() + 60_000 });
    }, key);
    assert.equal(await read(first), 9_000);
    await keeper.evaluate(id => window.opened.grants.revoke(id), grant.id);
    assert.equal(await read(second), 'denied');
    await reader.close();
  });

  it('Firefox and Chromium share a drive', WITH_FIREFOX, async t => {
    const firefox = await Firefox.launch();
    t.after(() => firefox.close());
    const fox = await firefox.openTab(new URL(PAGE, lab.url).href);
    await fox.evaluate(`openDrive(${JSON.stringify(optionsOf('guest', 1e8))})`);
    const chromium = { evaluate: (code: string) => keeper.page.evaluate(code) };
    const names = JSON.stringify(ODD_NAMES.slice(0, 3));
    const hashesIn = (folder: string): string =>
      `opened.hashesOf(opened.team.readAll('${folder}'))`;

    for (const [writer, reader, folder] of [
      [fox, chromium, 'fox'],
      [chromium, fox, 'chromium'],
    ] as const) {
      const written = await writer.evaluate(`(async () => {
        const items = ${names}.map((path, i) => ({ path, data: opened.blobOf('', i * 400000) }));
        await opened.team.writeAll('new', [...items, { path: 'none' }]);
        return opened.hashesOf([...items, { path: 'none' }]);
      })()`);
      await reader.evaluate(`opened.team.move('new', '${folder}')`);
      assert.deepEqual(await reader.evaluate(hashesIn(folder)), written);
    }
    const listed = `document.querySelector('ring-drive').shadowRoot.querySelector('tbody')?.innerText`;
    const hasBoth = (text: unknown): boolean => /chromium[^]*fox/.test(String(text));
    assert.ok(hasBoth(await untilTrue(() => fox.evaluate(listed), hasBoth, 10_000)));
  });
});
