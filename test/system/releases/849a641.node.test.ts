import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, it } from 'node:test';
import { build } from 'vite';
import { ROOT } from '../../../scripts/root.ts';
import { createProject } from '../application/install-package.ts';
import { withLab, type Tab } from '../tabs/harness.ts';
import type { open } from './849a641/data.ts';
import type { show } from './849a641/view.tsx';
import { releasedPage } from './page.ts';

declare const program: { open: typeof open; show: typeof show; entries: Record<string, object> };
declare const app: Awaited<ReturnType<typeof open>>;

const PROGRAM = join(ROOT, 'test/system/releases/849a641');

/** Each entry of that release, with the values and types that it exported. */
const ENTRIES = readFileSync(join(PROGRAM, 'exports.txt'), 'utf8')
  .trim()
  .split('\n')
  .map(line => line.split(': ') as [entry: string, names: string]);

const MAIN = `
import { open } from './data.ts';
import { show } from './view.tsx';
${ENTRIES.map(([entry], i) => `import * as entry${i} from '${entry}';`).join('\n')}
const entries = { ${ENTRIES.map(([entry], i) => `'${entry}': entry${i}`).join()} };
window.program = { open, show, entries };`;

const WRITTEN = {
  value: { list: [1.5, null, 'één'] },
  seats: [{ id: 1 }, { id: 2 }],
  count: 5,
  order: 'duplicate',
  policy: 1,
  file: true,
  plan: 'Friday',
  versionCount: 2,
  site: '<h1>Hello</h1>',
  restored: ['letter.txt', 'Greetings'],
  grants: [['read']],
};

describe('a program for release 849a641', () => {
  const page = '<script type="module" src="/main.js"></script>';
  const folder = createProject({ 'main.js': MAIN, 'index.html': page }, PROGRAM);
  let oldPage: string;

  before(async () => {
    const common = { root: folder, configFile: false, logLevel: 'error' } as const;
    await build({ ...common, build: { minify: false } });
    // The same file again, with the kept build of that release in place of the package.
    const globals = (entry: string) => entry.replace('tabring', 'released').replace('/', '.');
    const lib = { entry: 'data.ts', name: 'program', formats: ['iife' as const], fileName: 'old' };
    const rolldownOptions = { external: /^tabring/, output: { globals } };
    await build({ ...common, build: { lib, rolldownOptions, emptyOutDir: false } });
    oldPage = `${releasedPage('849a641')}<script src="/old.iife.js"></script>`;
  });

  it('type-checks, and finds every name that each entry exported', () => {
    const lines = ENTRIES.map(([entry, names], i) => {
      const renamed = names.split(', ').map((name, j) => `${name} as name${i}_${j}`);
      return `export { ${renamed.join()} } from '${entry}';`;
    });
    writeFileSync(join(folder, 'names.ts'), lines.join('\n'));
    const flags =
      '--noEmit --strict --target es2024 --module esnext --jsx react-jsx --skipLibCheck';
    const tsc = [join(ROOT, 'node_modules/typescript/bin/tsc'), ...flags.split(' ')];
    const args = [...tsc, '--types', '', 'data.ts', 'view.tsx', 'names.ts'];
    const { status, stdout } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
    assert.deepEqual([stdout, status], ['', 0]);
  });

  it('finds every value that each entry exported, and shows its elements', () =>
    withLab({ folder: join(folder, 'dist') }, async lab => {
      const tab = await (await lab.launch()).openTab('/');
      for (const [entry, names] of ENTRIES) {
        const found = await tab.evaluate(name => Object.keys(program.entries[name]!), entry);
        const isLost = (name: string) => !name.startsWith('type ') && !found.includes(name);
        assert.deepEqual(names.split(', ').filter(isLost), [], entry);
      }
      const tags = 'outbox drive status overview loops site watch'.split(' ');
      assert.deepEqual(await tab.evaluate(() => program.show()), [
        'function',
        ...tags.map(tag => `ring-${tag}`),
      ]);
      await tab.page.waitForSelector('ring-status[title="0 pending"]');
    }));

  it('opens what that release stored, and has the same results beside a tab of that release', () => {
    const pages = { '/old.html': oldPage };
    const options = { folder: join(folder, 'dist'), pages, signaling: ['--grace-ms', '0'] };
    return withLab(options, async lab => {
      const browser = await lab.launch();
      const [home, office] = [await browser.newContext(), await browser.newContext()];
      const start = async (
        path: string,
        role: 'member' | 'guest',
        context = home,
      ): Promise<Tab> => {
        const tab = await browser.openTab(path, context);
        const open = async (given: Parameters<typeof program.open>[0]) =>
          void Object.assign(window, { app: await program.open(given) });
        await tab.evaluate(open, { signaling: lab.signaling.url, role });
        return tab;
      };
      const oldKeeper = await start('/old.html?wait', 'member', office);
      const writer = await start('/old.html?wait', 'guest');
      const keys = await writer.evaluate(() => app.write());
      assert.equal(await writer.evaluate(() => app.pendingCount()), 1);
      await writer.close();
      await oldKeeper.close();

      await start('/', 'member', office);
      const today = await start('/', 'guest');
      assert.equal(await today.evaluate(() => app.key()), keys.owner);
      assert.deepEqual(await today.evaluate(given => app.read(given), keys), WRITTEN);

      const old = await start('/old.html?wait', 'guest', await browser.newContext());
      assert.deepEqual(await old.evaluate(given => app.read(given), keys), WRITTEN);
      assert.equal(await old.evaluate(() => app.add(1)), 6);
      assert.equal(await today.evaluate(() => app.add(1)), 7);
      await old.evaluate(() => app.send('bread'));
      const received = await today.evaluate(() => app.receive(3));
      assert.deepEqual(received.sort(), ['bread', 'milk', 'tea']);
      assert.deepEqual(
        await today.evaluate(() => app.finish()),
        await old.evaluate(() => app.finish()),
      );
    });
  });
});
