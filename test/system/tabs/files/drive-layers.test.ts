import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { ODD_NAMES } from '../../../apps/drive/world.ts';
import { isLong, long } from '../../../support/scale.ts';
import { releasedPage } from '../../releases/page.ts';
import { Firefox, WITH_FIREFOX } from '../firefox-browser.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/drive.ts';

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
    lab = await Lab.start({ ...NO_GRACE, pages: { '/old.html': releasedPage('20463286') } });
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
      const added = await Promise.all([9_000, 90].map(size => files.add(blobOf('', size))));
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

  it('grants work in a tab that refuses to store a key, as private tabs of Safari do', async () => {
    const context = await browser.newContext();
    await context.addInitScript(() => {
      const { value: put } = Object.getOwnPropertyDescriptor(IDBObjectStore.prototype, 'put')!;
      IDBObjectStore.prototype.put = function (value, key) {
        if (value?.privateKey instanceof CryptoKey) throw new DOMException('no', 'DataCloneError');
        return put.call(this, value, key);
      };
    });
    const tab = await open('guest', 0, context);
    const [first, second] = await tab.evaluate(async () => {
      const { files, grants, openGrants } = window.opened;
      return [grants.key, (await openGrants(files.ring)).key];
    });
    assert.equal(second, first);
    await context.close();
  });

  // `apps/backup/backup.test.ts` skips and names a file that has changed.
  long(it)('a backup skips a file that has changed on its disk', async () => {
    const owner = await open('guest', 1e9, await browser.newContext());
    const saved = await owner.evaluate(async () => {
      const root = await navigator.storage.getDirectory();
      const handle = await root.getFileHandle('diary.txt', { create: true });
      const write = async (text: string): Promise<void> =>
        new Blob([text]).stream().pipeTo(await handle.createWritable());
      await write('Monday');
      const folder = [await handle.getFile(), new File(['text'], 'letter.txt')];
      await write('Monday and Tuesday');
      const { files, backups } = window.opened;
      const { backup } = await backups.createBackup(files, { account: 'bob' });
      const { fileCount, failures } = await backup.save(folder);
      return [fileCount, failures.map(({ path }) => path)];
    });
    assert.deepEqual(saved, [1, ['diary.txt']]);
    await owner.close();
  });

  long(it)(
    'a tab of the last release keeps small and large files, and deletes them when they are freed',
    async () => {
      const old = await browser.openTab('/old.html?wait', await browser.newContext());
      const options = JSON.stringify(optionsOf('guest', 0));
      await old.page.evaluate(`(async () => {
      window.files = await released.files.openFiles(await Tabring.join(${options}));
    })()`);
      const ids = await keeper.evaluate(async () => {
        const { files, blobOf } = window.opened;
        const add = async (size: number): Promise<string> => {
          const { id } = await files.add(blobOf('', size), { copies: 2, pin: 'test' });
          await files.kept(id);
          return id;
        };
        return [await add(100), await add(9_000)];
      });
      const has = async (): Promise<string> =>
        String(
          await old.page.evaluate(`Promise.all(${JSON.stringify(ids)}.map(id => files.has(id)))`),
        );
      assert.equal(await has(), 'true,true');
      await keeper.evaluate(async all => {
        for (const id of all) await window.opened.files.unpin(id, 'test');
        await window.opened.files.free(all);
      }, ids);
      assert.equal(await untilTrue(has, now => now === 'false,false', 10_000), 'false,false');
      await old.close();
    },
  );

  it('a lone browser fills its quota, gets room from its trash, and asks before it closes', async t => {
    const tab = await browser.openTab(PAGE);
    const session = await browser.context.newCDPSession(tab.page);
    const { origin } = new URL(lab.url);
    const { usage = 0 } = await tab.evaluate(() => navigator.storage.estimate());
    // After the reserve of 256 MB, there is room for four files of 10 MB.
    await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: usage + 303e6 });
    t.after(() => session.send('Storage.overrideQuotaForOrigin', { origin }));
    await tab.evaluate(options => window.openDrive(options), { network: 'lone', space: 0 });
    const codes = await tab.evaluate(async () => {
      const { team } = window.opened;
      const write = (n: number): Promise<unknown> =>
        team.write(`films/${n}`, new Uint8Array(10e6).fill(n)).then(
          () => 'ok',
          (error: { code: string }) => error.code,
        );
      const results: unknown[] = [];
      for (let n = 0; n < 5; n++) results.push(await write(n));
      await team.remove('films');
      await team.emptyTrash();
      return [...results, await write(5)];
    });
    assert.deepEqual(codes, ['ok', 'ok', 'ok', 'ok', 'no-space', 'ok']);

    await tab.page.getByRole('button', { name: 'team' }).click();
    await tab.evaluate(() => window.opened.files.add('the only copy', { copies: 2 }));
    const asking = tab.page.waitForEvent('dialog');
    await tab.page.close({ runBeforeUnload: true });
    assert.equal((await asking).type(), 'beforeunload');
    await (await asking).dismiss();
  });

  long(it)('Firefox and Chromium share a drive', WITH_FIREFOX, async t => {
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
