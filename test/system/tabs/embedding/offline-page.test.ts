import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { serveFolder } from '../../../../scripts/lab/web-server.ts';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';
import { TabBrowser } from '../harness.ts';

// The first block is the configuration of Vite, which the expenses example tests.
const [, writeWorker = '', register = ''] = blocksOf('docs/build/offline-page.md');

/** Only the second visit loads tabring, so the worker must have stored a file that was never used. */
const PAGE = `<!doctype html><link rel="icon" href="data:,"><body><script type="module">
  if (location.search === '') {
    ${register}
    document.body.append('installed');
  } else {
    await import('/assets/tabring-elements.js');
    const element = Object.assign(document.createElement('tab-ring'), { network: 'offline' });
    const ring = await document.body.appendChild(element).ready;
    await ring.put('greeting', 'hello');
    document.body.append('stored ' + (await ring.get('greeting')));
  }
</script>`;

it('the recipe for a service worker opens a page and its ring after the server has stopped, and takes a new build at once', async () => {
  buildPackage();
  const folder = temporaryFolder();
  mkdirSync(join(folder, 'dist/assets'), { recursive: true });
  copyFileSync(join(DIST, 'tabring-elements.js'), join(folder, 'dist/assets/tabring-elements.js'));
  writeFileSync(join(folder, 'dist/index.html'), PAGE);
  writeFileSync(join(folder, 'write-worker.mjs'), writeWorker);
  const build = (file: string): void => {
    writeFileSync(join(folder, 'dist', file), file);
    execFileSync(process.execPath, ['write-worker.mjs'], { cwd: folder });
  };
  build('first.txt');
  const server = await serveFolder(join(folder, 'dist'), '127.0.0.1');
  const browser = await TabBrowser.launch(server.url);
  try {
    const { page } = await browser.openTab('/');
    await page.getByText('installed').waitFor();
    await page.reload();
    rmSync(join(folder, 'dist/first.txt'));
    build('second.txt');
    await page.evaluate(async () => {
      const { serviceWorker } = navigator;
      const changed = new Promise(resolve =>
        serviceWorker.addEventListener('controllerchange', resolve),
      );
      await (await serviceWorker.ready).update();
      await changed;
    });
    await server.close();
    await assert.rejects(fetch(server.url));
    for (const file of ['first.txt', 'second.txt']) {
      assert.equal(await page.evaluate(async url => (await fetch(url)).text(), file), file);
    }
    for (const route of ['', 'lists/today']) {
      await page.goto(`${server.url}${route}?again`);
      await page.getByText('stored hello').waitFor();
    }
  } finally {
    await browser.close();
    await server.close();
  }
});
