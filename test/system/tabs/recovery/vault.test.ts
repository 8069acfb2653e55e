import assert from 'node:assert/strict';
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { serveFolder } from '../../../../scripts/lab/web-server.ts';
import { ROOT } from '../../../../scripts/root.ts';
import { startSignaling } from '../../../../signaling/server.ts';
import { packedPackage } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { Frozen } from '../../releases/frozen.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { Firefox, WITH_FIREFOX } from '../firefox-browser.ts';
import { NO_GRACE, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import { Operator } from '../operator.ts';
import type {} from '../pages/ring.ts';
import { sharedBrowser } from './shared-browser.ts';

/* Goal: people who are never online together share data through the real server's vault. Each context is a device. */

const PAGE = '/test/system/tabs/pages/vault.html';
const SECRET = 'the secret of this family';

class Family {
  readonly browser: TabBrowser;
  readonly lab: Lab;
  readonly #signaling: string;

  constructor(browser: TabBrowser, lab: Lab) {
    [this.browser, this.lab, this.#signaling] = [browser, lab, lab.signaling.url];
  }

  options(more: object = {}): string {
    return JSON.stringify({
      network: 'home',
      secret: SECRET,
      signaling: this.#signaling,
      vault: true,
      ...more,
    });
  }

  /** Without a device, on a new one. */
  async load(device?: BrowserContext, page = PAGE): Promise<Tab> {
    return this.browser.openTab(page, device ?? (await this.browser.newContext()));
  }

  async join(tab: Tab, more: object = {}): Promise<Tab> {
    await run(tab, `Tabring.join(${this.options(more)}).then(ring => void (window.ring = ring))`);
    return tab;
  }

  async open(device?: BrowserContext, more: object = {}): Promise<Tab> {
    return this.join(await this.load(device), more);
  }

  async readAlone(...keys: string[]): Promise<unknown> {
    const tab = await this.open(undefined, { vault: false });
    const values = await read(tab, keys);
    await tab.close();
    return values;
  }

  files(): string[] {
    const entries = readdirSync(this.lab.vaultsFolder, { recursive: true, withFileTypes: true });
    return entries
      .filter(entry => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name));
  }

  async whileStopped(work: () => void): Promise<void> {
    await this.lab.stopSignaling();
    work();
    await this.lab.startSignaling();
  }
}

const run = (tab: Tab, expression: string): Promise<unknown> => tab.page.evaluate(expression);
const read = (tab: Tab, keys: string[]) =>
  run(tab, `Promise.all(${JSON.stringify(keys)}.map(key => ring.get(key)))`);

const shows = (tab: Tab, status: string) =>
  tab.waitFor(given => window.ring?.snapshot().vault?.status === given, {
    arg: status,
    state: () => window.ring?.snapshot().vault,
  });

describe('a vault', () => {
  const inBrowser = sharedBrowser({ ...NO_GRACE, pages: { [OLD]: releasedPage('20463286') } });
  const inFamily = (test: (family: Family) => Promise<void>) => () =>
    inBrowser((browser, lab) => test(new Family(browser, lab)));

  it(
    'serves rows, objects and queues to lone new devices, and stores nothing readable',
    inFamily(async family => {
      const ann = await family.load();
      await run(ann, `visit(${family.options()}, 'Annabelle')`);
      await ann.close();
      await family.whileStopped(() => {});
      const bob = await family.load();
      assert.deepEqual(await run(bob, `visit(${family.options()}, 'Bob')`), {
        names: ['Annabelle', 'Bob'],
        count: 2,
        message: 'from Annabelle',
      });
      const stored = family
        .files()
        .map(file => file.slice(family.lab.vaultsFolder.length) + readFileSync(file, 'latin1'))
        .join('');
      assert.ok(stored.length > 2_000);
      for (const text of ['Annabelle', 'guest book', SECRET]) {
        assert.ok(!stored.includes(text), text);
      }

      const names = `indexedDB.databases().then(all => [...all.map(one => one.name), ...Object.keys(localStorage)].filter(name => name.includes('vault')).length)`;
      assert.equal(await run(bob, names), 2);
      await run(bob, `Tabring.forget({ network: 'home', secret: '${SECRET}' })`);
      assert.equal(await run(bob, names), 0);
    }),
  );

  long(it)(
    'does the same in Firefox',
    WITH_FIREFOX,
    inFamily(async family => {
      const ann = await family.load();
      await run(ann, `visit(${family.options()}, 'Ann')`);
      await ann.close();
      await Firefox.run(async firefox => {
        const bob = await firefox.openTab(new URL(PAGE, family.lab.url).href);
        assert.deepEqual(await bob.evaluate(`visit(${family.options()}, 'Bob')`), {
          names: ['Ann', 'Bob'],
          count: 2,
          message: 'from Ann',
        });
      });
      assert.deepEqual(await run(await family.load(), `visit(${family.options()}, 'Cy')`), {
        names: ['Ann', 'Bob', 'Cy'],
        count: 3,
        message: 'from Bob',
      });
    }),
  );

  long(it)('moves to another person of a test network when its runner goes offline', () =>
    withLab(NO_GRACE, async lab => {
      const net = await lab.network();
      const options = new Family(lab.browsers[0]!, lab).options();
      const [ann, bob] = [await net.person(), await net.person()];
      const [anns, bobs] = [await ann.open(PAGE), await bob.open(PAGE)];
      await anns.evaluate(`visit(${options}, 'Ann')`);
      await bobs.evaluate(`visit(${options}, 'Bob')`);
      await net.settled();
      await ann.offline();
      await net.settled();
      await bobs.evaluate(`ring.put('k', 1)`);
      await ann.online();
      await net.settled();
      assert.equal(await anns.evaluate(`ring.get('k')`), 1);
    }),
  );

  long(it)(
    'takes the data that release 0.5.0 has stored, and gives it back to a tab of the last release',
    inFamily(async family => {
      const device = await new Frozen('56a692f7/family').restoreBrowser(family.browser, 'ann');
      const openOld = async (on?: BrowserContext) =>
        family.join(await family.load(on, `${OLD}?wait`), { vault: false });
      const upgraded = await family.open(device);
      const beside = await openOld();
      await run(beside, `ring.put('beside', 2)`);
      await Promise.all([beside.close(), upgraded.close()]);
      assert.deepEqual(await family.readAlone('old', 'beside'), [1, 2]);
      const last = await family.open(device);
      await run(last, `ring.put('new', 3).then(() => ring.detachVault())`);
      await last.close();
      assert.deepEqual(
        family.files().filter(file => file.endsWith('.log')),
        [],
      );
      assert.deepEqual(await read(await openOld(device), ['old', 'beside', 'new']), [1, 2, 3]);
    }),
  );

  long(it)(
    'names a flipped bit, an older folder and a deleted one, and continuing for good works',
    inFamily(async family => {
      const folder = family.lab.vaultsFolder;
      const newest = (): string =>
        family
          .files()
          .filter(file => file.endsWith('.log'))
          .sort()
          .at(-1)!;
      const harms: [RegExp, () => void][] = [
        [
          /checksum|damaged/,
          () =>
            writeFileSync(
              newest(),
              readFileSync(newest()).map((byte, at) => byte ^ Number(at === 99)),
            ),
        ],
        [/older log/, () => cpSync(join(folder, 'copy'), newest())],
        [/no longer has its log/, () => rmSync(folder, { recursive: true })],
      ];
      const ann = await family.open();
      for (const [i, [cause, harm]] of harms.entries()) {
        cpSync(newest(), join(folder, 'copy'));
        await run(ann, `ring.put('k${i}', ${i})`);
        await family.whileStopped(harm);
        await shows(ann, 'unusable');
        assert.match(String(await run(ann, 'ring.snapshot().vault.cause')), cause);
        await ann.waitFor(() => window.ring?.missing?.canContinue);
        await run(ann, 'ring.continueWithout({ forGood: true })');
        await run(ann, `ring.put('after', ${i})`);
      }
      await ann.close();
      assert.deepEqual(await family.readAlone('k0', 'k1', 'k2', 'after'), [0, 1, 2, 2]);
    }),
  );

  // `runtime/vault/forks.sim` merges a fork, and the writes of a page without the server.
  long(it)(
    'merges the writes on both sides of a folder that was put back, also those without the server',
    inFamily(async family => {
      const [folder, lastNight] = [family.lab.vaultsFolder, mkdtempSync(join(tmpdir(), 'vaults-'))];
      const ann = await family.browser.newContext();
      const write = async (tab: Tab, name: string): Promise<void> => {
        await run(tab, `Promise.all(['both', '${name}'].map(key => ring.put(key, '${name}')))`);
        await tab.waitFor(
          atMs => Date.now() - (window.ring?.snapshot().standby?.ageMs ?? Infinity) >= atMs,
          { arg: Date.now() + 1_000 },
        );
        await tab.close();
      };
      await write(await family.open(ann), 'first');
      await family.whileStopped(() => cpSync(folder, lastNight, { recursive: true }));
      await write(await family.open(ann), 'Ann');
      await family.lab.stopSignaling();
      const offline = await family.open(ann, { vault: false, mayContinue: true });
      assert.equal(await run(offline, `ring.get('both', { consistency: 'local' })`), 'Ann');
      await offline.waitFor(() => window.ring?.missing?.canContinue);
      await run(offline, `ring.continueWithout().then(() => ring.put('offline', true))`);
      await offline.close();
      rmSync(folder, { recursive: true });
      renameSync(lastNight, folder);
      await family.lab.startSignaling();
      await write(await family.open(), 'Bob');
      const back = await family.open(ann);
      await back.waitFor(() => window.ring?.lineage.isContinuation === false);
      assert.deepEqual(
        await run(back, 'ring.conflicts().then(all => all.map(({ key, other }) => [key, other]))'),
        [['both', 'Ann']],
      );
      await back.close();
      assert.deepEqual(await family.readAlone('both', 'Ann', 'offline'), ['Bob', 'Ann', true]);
    }),
  );

  // test/runtime/vault/forks.sim.test.ts has the same story.
  long(it)(
    'takes the side that has changed a key, although both sides of a fork have compacted their logs',
    inFamily(async family => {
      const [folder, lastNight] = [family.lab.vaultsFolder, mkdtempSync(join(tmpdir(), 'vaults-'))];
      const segments = (): string[] =>
        readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(name =>
          name.endsWith('.log'),
        );
      const ann = await family.browser.newContext();
      const compactAfter = async (tab: Tab, work: string): Promise<void> => {
        await run(tab, work);
        const before = segments();
        while (segments().some(name => before.includes(name))) {
          await run(tab, `ring.put('ballast', new Uint8Array(100_000))`);
        }
        await tab.waitFor(
          atMs => Date.now() - (window.ring?.snapshot().standby?.ageMs ?? Infinity) >= atMs,
          { arg: Date.now() + 1_000 },
        );
        await tab.close();
      };
      const first = await family.open(ann);
      await run(first, `Promise.all(['rent', 'mistake', 'title'].map(key => ring.put(key, 10)))`);
      await first.close();
      await family.whileStopped(() => cpSync(folder, lastNight, { recursive: true }));
      await compactAfter(
        await family.open(ann),
        `Promise.all([ring.put('rent', 900), ring.delete('mistake')])`,
      );
      await family.whileStopped(() => {
        rmSync(folder, { recursive: true });
        renameSync(lastNight, folder);
      });
      await compactAfter(await family.open(), `ring.put('title', 'Trip')`);
      const back = await family.open(ann);
      const read = `Promise.all([...['rent', 'mistake', 'title'].map(key => ring.get(key)), ring.conflicts()])`;
      assert.deepEqual(await run(back, read), [900, undefined, 'Trip', []]);
    }),
  );

  // `files/vault.test.ts` has such a backup, and `vault-copy.test.ts` a restore.
  long(it)(
    'is backed up by the command while nobody is online, and replaced by a restore',
    inFamily(async family => {
      const device = await family.browser.newContext();
      const write = async (value: string): Promise<void> => {
        const tab = await family.open(device);
        await run(tab, `ring.put('k', '${value}')`);
        await tab.close();
      };
      await write('in the backup');
      const operator = new Operator(family.lab.signaling.url, SECRET);
      try {
        await operator.run('backup --network home --out home.tabring').ends(0);
      } finally {
        await operator.stopAll();
      }
      await write('later');
      const bytes = `Uint8Array.of(${readFileSync(operator.path('home.tabring')).join()})`;
      const restorer = await family.load();
      await run(
        restorer,
        `restore(new Blob([${bytes}]), { network: 'home', secret: '${SECRET}', replace: true })`,
      );
      await family.join(restorer);
      await run(restorer, `ring.put('after', 1)`);
      await restorer.close();
      assert.deepEqual(await family.readAlone('k', 'after'), ['in the backup', 1]);
      assert.deepEqual(await read(await family.open(device), ['k']), ['in the backup']);
      // A segment is named after its generation. A log has several of them while it is being compacted.
      const segments = family.files().filter(file => file.endsWith('.log'));
      const generations = new Set(segments.map(file => file.replace(/-[^-]*\.log$/, '')));
      assert.equal(generations.size, 2, `the replaced log stays: ${segments.join(', ')}`);
      await run(await family.open(), 'ring.deleteVault()');
      assert.deepEqual(
        family.files().filter(file => /\.(log|blobs)/.test(file)),
        [],
      );
    }),
  );

  it(
    'is deleted for new tabs and for those of the last release',
    inFamily(async family => {
      const [ann, bob] = [await family.open(), await family.open()];
      const old = await family.join(await family.load(undefined, `${OLD}?wait`));
      await run(bob, `void ring.on('problem', ({ error }) => (window.code = error.code))`);
      await run(ann, `ring.put('k', 1).then(() => ring.deleteVault())`);
      await bob.waitFor(() => window.ring?.status === 'left');
      assert.equal(await run(bob, 'code'), 'vault-deleted');
      await old.waitFor(() => window.ring?.status === 'left');
      await assert.rejects(family.open(), /has been deleted/);
      const left = family.files().filter(file => /[\da-f]{64}/.test(file));
      assert.deepEqual(left.map(file => basename(file).slice(0, 8)).sort(), [
        'deleted',
        'format-2',
      ]);
      await run(bob, `Tabring.forget({ network: 'home', secret: '${SECRET}' })`);
    }),
  );

  it(
    "gives each link of the guide's page a network of its own",
    inFamily(async ({ browser, lab }) => {
      const guide = readFileSync(join(ROOT, 'docs/operate/vault.md'), 'utf8');
      const html = /```html\n([^]*?)```/
        .exec(guide)![1]!
        .replace('./node_modules/tabring', '')
        .replace('http://127.0.0.1:9000/signaling', lab.signaling.url);
      const site = await serveFolder(packedPackage(), '127.0.0.1', {
        pages: { '/likes.html': html },
      });
      const like = async (link: string, count: string): Promise<string> => {
        const tab = await browser.openTab(link, await browser.newContext());
        if (!link.includes('#')) await tab.page.getByRole('button', { name: 'New group' }).click();
        await tab.page.getByRole('button', { name: 'Like' }).click();
        await tab.waitFor(text => document.querySelector('output')?.value === text, { arg: count });
        const address = tab.page.url();
        await tab.close();
        return address;
      };
      try {
        await browser.openTab(`${site.url}likes.html`, await browser.newContext()); // A crawler.
        const link = await like(`${site.url}likes.html`, '1');
        await like(`${site.url}likes.html`, '1');
        await like(link, '2');
        const status = (await (await fetch(lab.signaling.url)).json()) as { vaults: number };
        assert.equal(status.vaults, 2);
      } finally {
        await site.close();
      }
    }),
  );

  it(
    'makes join fail at a server that offers none',
    inFamily(async family => {
      const server = await startSignaling({ port: 0, rendezvous: { graceMs: 0 } });
      try {
        const joined = family.open(undefined, { signaling: server.url });
        await assert.rejects(joined, /offers no vaults: start it with --vaults/);
      } finally {
        await server.close();
      }
    }),
  );
});
