import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { ROOT } from '../../../scripts/root.ts';
import type { Tabring } from '../../../src/index.ts';
import { withLab } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';
import { startVite } from './served-project.ts';

declare const rings: Tabring[];

const GUIDE = readFileSync(join(ROOT, 'docs/build/development.md'), 'utf8');
const REMEDY = /## Hot reloading[^]*?```js\n([^]*?)```/.exec(GUIDE)![1]!;
const PLAIN = REMEDY.replaceAll(/^.*import\.meta.*$/gm, '');

/** Accepts updates of the modules that it imports, as a component of a framework does. */
const MAIN = `import { ring } from './ring.js';
(window.rings ??= []).push(ring);
import.meta.hot.accept();`;

it('a hot reload in Vite warns of the old peer, unless the page closes it as the guide says', async t => {
  const page = '<script type="module" src="/main.js"></script>';
  const root = createProject({ 'index.html': page, 'main.js': MAIN, 'ring.js': REMEDY });
  const { vite, url } = await startVite({ root, configFile: false, logLevel: 'warn' });
  t.after(() => vite.close());
  await withLab({}, async lab => {
    const tab = await (await lab.launch()).openTab(url);
    const warnings: string[] = [];
    tab.page.on('console', line => line.type() === 'warning' && warnings.push(line.text()));
    const openRings = async (count: number): Promise<boolean[]> => {
      await tab.page.waitForFunction(n => 'rings' in window && rings.length === n, count);
      return tab.evaluate(() => rings.map(({ status }) => status !== 'left'));
    };
    const edit = (text: string): void => {
      writeFileSync(join(root, 'ring.js'), text);
      vite.watcher.emit('change', join(root, 'ring.js'));
    };
    await openRings(1);
    edit(REMEDY);
    assert.deepEqual([await openRings(2), warnings], [[false, true], []]);
    edit(PLAIN);
    assert.deepEqual(await openRings(3), [false, true, true]);
    assert.match(warnings.join(), /a hot reload has added a peer of "shopping"/);
  });
});
