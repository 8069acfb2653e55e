import assert from 'node:assert/strict';
import { join } from 'node:path';
import { it } from 'node:test';
import { build } from 'vite';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { withLab } from '../../tabs/harness.ts';
import { createProject } from '../install-package.ts';

/* Goal: the code of docs/build/my-groups.md works as printed, in an application that has installed the built package. */

const [opening, element] = blocksOf('docs/build/my-groups.md');

const FILES = {
  'index.html': `<!doctype html>${element}`,
  'group.html': '<!doctype html><body><script type="module" src="/group.js"></script>',
  'group.js': `${opening}
    const ring = await open(location.hash.slice(1) || (await create('Lisbon')));
    document.body.textContent = 'Opened ' + (await infoOf(ring).get('info')).title;`,
};

it("the guide to a person's groups creates, lists and opens one", async () => {
  const root = createProject(FILES);
  const input = [join(root, 'index.html'), join(root, 'group.html')];
  await build({
    root,
    configFile: false,
    logLevel: 'error',
    build: { rolldownOptions: { input } },
  });

  const folder = join(root, 'dist');
  await withLab({ folder, signaling: ['--site', folder, '--grace-ms', '0'] }, async lab => {
    const browser = await lab.launch();
    const site = `http://127.0.0.1:${lab.signaling.port}`;
    const { page } = await browser.openTab(`${site}/group.html`);
    await page.getByText('Opened Lisbon').waitFor();

    await page.goto(site);
    await page.getByRole('link', { name: 'Lisbon' }).click();
    await page.getByText('Opened Lisbon').waitFor();
    assert.match(page.url(), /group\.html#tbr1n_/);
  });
});
