import assert from 'node:assert/strict';
import { cpSync, readdirSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { startDevServer } from '@web/dev-server';
import { buildSync } from 'esbuild';
import type { Page } from 'playwright-core';
import { ROOT } from '../../../scripts/root.ts';
import { blocksOf, read } from '../../project/documentation/pages.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { packedPackage } from '../../support/runner/package.ts';
import { NO_GRACE, withLab } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';

/*
 * Goal: browsers load the packed package as it is: `dist/browser` by relative paths, and the entries with nothing but
 * the resolution of names. The page of docs/build/no-build.md works as printed, and docs/build/testing.md quotes tests that run.
 */

const { exports } = JSON.parse(read('package.json')) as {
  exports: Record<string, { default: string }>;
};

/** React is no ES module, and the others need Node. */
const ENTRIES = Object.entries(exports)
  .filter(([name]) => !/^\.\/(react|testing|testing\/playwright|package\.json)$/.test(name))
  .map(([name, entry]) => ({ name: `tabring${name.slice(1)}`, file: entry.default.slice(7) }));

/** A site that has the folder `dist/browser` under the name `tabring`, and nothing else of the package. */
function staticSite(): string {
  const folder = temporaryFolder();
  cpSync(join(packedPackage(), 'dist/browser'), join(folder, 'tabring'), { recursive: true });
  return folder;
}

const inPage = <T>(page: Page, code: string): Promise<T> =>
  page.evaluate<T>(`(async () => { ${code} })()`);

describe('without a build step', () => {
  const folder = staticSite();
  // `vue.js` uses the page's own Vue, because two copies do not see each other's refs.
  cpSync(
    new URL(import.meta.resolve('vue/dist/vue.esm-browser.prod.js')),
    join(folder, 'own-vue.js'),
  );
  // So does `yjs.js` with Yjs. One file has both of its imports, so that they share one copy.
  buildSync({
    stdin: {
      contents: "export * from 'yjs'; export * from 'y-protocols/awareness';",
      resolveDir: ROOT,
    },
    bundle: true,
    format: 'esm',
    outfile: join(folder, 'own-yjs.js'),
  });
  const imports = {
    vue: '/own-vue.js',
    yjs: '/own-yjs.js',
    'y-protocols/awareness': '/own-yjs.js',
  };
  const pages = {
    '/blank.html': `<!doctype html><title>Blank</title>
      <script type="importmap">${JSON.stringify({ imports })}</script>`,
  };

  it("the guide's element shows and edits shared rows", async () => {
    const [first = '', html = '', element = ''] = blocksOf('docs/build/no-build.md');
    assert.equal(element, read('examples/lit/note-list.js'));
    cpSync(
      new URL('../../../examples/lit/note-list.js', import.meta.url),
      join(folder, 'note-list.js'),
    );
    await withLab(
      { folder, pages: { '/first.html': first, '/': html }, ...NO_GRACE },
      async lab => {
        const net = await lab.network();
        const [ann, bob] = [await net.person(), await net.person()];
        const anns = await ann.open('/');
        await anns.getByLabel('Note').fill('Buy milk');
        await anns.getByRole('button', { name: 'Add' }).click();
        const bobs = await bob.open('/');
        await bobs.getByLabel('Buy milk').check();
        await anns.getByRole('checkbox', { checked: true }).waitFor();
        await (await ann.open('/first.html')).getByText('Buy milk').waitFor();
      },
    );
  });

  it('all entries of dist/browser load, and work on one ring', () =>
    withLab({ folder, pages }, async lab => {
      const { page } = await (await lab.launch()).openTab('/blank.html');
      const text = await inPage(
        page,
        `const all = Object.assign({}, ...(await Promise.all(
          ${JSON.stringify(ENTRIES)}.map(({ file }) => import('/tabring/' + file)))));
        const element = Object.assign(document.createElement('tab-ring'), { network: 'mixed' });
        const ring = await document.body.appendChild(element).ready;
        const files = await all.openFiles(ring);
        const { id } = await files.add(new Blob(['Hello']));
        await all.collection(ring, 'notes').insert({ id });
        const [row] = await all.collection(ring, 'notes').where({}).all();
        return (await files.blob(row.id)).text();`,
      );
      assert.equal(text, 'Hello');
    }));

  it('a file that is missing is reported as that, and not as a fault of the signaling server', () =>
    withLab({ folder, pages, ...NO_GRACE }, async lab => {
      const { page } = await (await lab.launch()).openTab('/blank.html');
      await page.route('**/peerjs-peer-*.js', route => route.fulfill({ status: 404 }));
      const message = await inPage<string>(
        page,
        `const { Tabring } = await import('/tabring/index.js');
        const options = { network: 'missing', signaling: '${lab.signaling.url}' };
        return Tabring.join(options).then(() => 'joined', error => error.message);`,
      );
      assert.match(message, /a file of tabring cannot be loaded.*peerjs-peer/);
    }));

  it('every entry and chunk loads when only names are resolved, and two people share a value', async t => {
    const chunks = readdirSync(join(packedPackage(), 'dist/chunks')).filter(
      name => !name.startsWith('testing-'), // It needs Node.
    );
    const imports = [
      // The file that the name `vue` resolves to needs a bundler.
      ...ENTRIES.map(({ name }) => name).filter(name => name !== 'tabring/vue'),
      ...chunks.map(name => `./node_modules/tabring/dist/chunks/${name}`),
      'mime/lite',
    ];
    const rootDir = createProject({
      'all.js': imports.map(name => `import '${name}';`).join('\n'),
      'index.html': `<!doctype html><link rel="icon" href="data:,"><script type="module">
        import { Tabring } from 'tabring';
        window.joining = Tabring.join({ network: 'plain' });</script>`,
    });
    const server = await startDevServer({
      config: { rootDir, nodeResolve: true, preserveSymlinks: true, hostname: '127.0.0.1' },
      readCliArgs: false,
      readFileConfig: false,
      logStartMessage: false,
      autoExitProcess: false,
    });
    t.after(() => server.stop());
    const url = `http://127.0.0.1:${(server.server!.address() as AddressInfo).port}/`;
    await withLab({ folder, ...NO_GRACE }, async lab => {
      const net = await lab.network();
      const anns = await (await net.person()).open(url);
      await inPage(anns, `await (await joining).put('key', 'value'); await import('/all.js');`);
      const bobs = await (await net.person()).open(url);
      assert.equal(await inPage(bobs, `return (await joining).get('key');`), 'value');
    });
  });

  it('the tests in the manual are those of the examples', () => {
    const sources = [
      'react/notes.spec.js',
      'react/playwright.config.js',
      'plain-html/notes.test.js',
      'lit/note-list.test.js',
    ].map(name => read(`examples/${name}`));
    const blocks = blocksOf('docs/build/testing.md');
    assert.equal(blocks.length, sources.length);
    for (const [index, block] of blocks.entries()) {
      assert.ok(sources[index]?.includes(block), block);
    }
  });
});
