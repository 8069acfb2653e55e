import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { DIST } from '../../../support/runner/package.ts';
import { Lab, NO_GRACE, type Tab, type TabBrowser } from '../../tabs/harness.ts';
import { createProject } from '../install-package.ts';
import { startVite } from '../served-project.ts';

/*
 * Goal: the tutorial works as printed. Method: its blocks are written and edited as its text says, in a project with
 * the packed package. A browser context stands for each further browser or device.
 */

const project = createProject();
const blocks = blocksOf('docs/start/tutorial.md');
assert.equal(blocks.length, 13); // hot-reload.node.test.ts runs the last one.
const [html = '', list = '', main = '', proxy = '', options = '', https = ''] = blocks;
const [ownerHtml = '', ownerJs = '', clientHtml = '', clientJs = ''] = blocks.slice(6);
const [backupHtml = '', backupJs = ''] = blocks.slice(10);
const listWithSignaling = list.replace(/^export const options = .*\n/m, options);

const press = ({ page }: Tab, name: string): Promise<void> =>
  page.getByRole('button', { name }).click();

async function add({ page }: Tab, item: string): Promise<void> {
  await page.getByRole('button', { name: 'Add' }).and(page.locator(':enabled')).waitFor();
  await page.getByLabel('Item').fill(item);
  await page.getByRole('button', { name: 'Add' }).click();
}

const shows = (tab: Tab, items: string): Promise<unknown> =>
  tab.waitFor(
    text => Array.from(document.querySelectorAll('li'), li => li.textContent).join() === text,
    { arg: items, what: `${tab.name} lists ${items}`, state: () => document.body.innerText },
  );

/** Runs a step while Vite serves the project, with the project's own configuration. */
async function withVite(step: (url: string) => Promise<void>): Promise<void> {
  const { vite, url } = await startVite({ root: project, logLevel: 'silent' });
  try {
    await step(url);
  } finally {
    await vite.close();
  }
}

describe('the tutorial', () => {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start({ folder: DIST, ...NO_GRACE });
    browser = await lab.launch({ args: ['--ignore-certificate-errors'] });
  });
  after(() => lab.close());

  function write(name: string, text: string): void {
    const { origin } = new URL(lab.signaling.url);
    writeFileSync(join(project, name), text.replace('http://127.0.0.1:9000', origin));
  }

  const openElsewhere = async (url: string): Promise<Tab> =>
    browser.openTab(url, await browser.newContext());

  it('shares a list between tabs, between browsers, and over https', async () => {
    write('index.html', html);
    write('list.js', list);
    write('main.js', main);
    await withVite(async url => {
      const [first, second] = [await browser.openTab(url), await browser.openTab(url)];
      await add(first, 'milk');
      await shows(second, 'milk');
      await add(second, 'milk');
      await second.page.getByText('milk is already on the list').waitFor();
      await Promise.all([first.close(), second.close()]);
    });

    write('list.js', listWithSignaling);
    for (const config of [proxy, https]) {
      write('vite.config.mjs', config);
      await withVite(async url => {
        const first = await openElsewhere(url);
        await add(first, 'tea');
        const second = await openElsewhere(url);
        await shows(second, 'tea');
        await add(second, 'jam');
        await shows(first, 'jam,tea');
        await Promise.all([first.close(), second.close()]);
      });
    }
  });

  it('admits one person by invitation, and restores the list and the person from a backup', () => {
    write('vite.config.mjs', https);
    write('list.js', listWithSignaling);
    write('owner.html', html.replace(/<script.*/, ownerHtml).replace('<script', `${backupHtml}$&`));
    write('owner.js', ownerJs + backupJs);
    write('index.html', html.replace(/<ring-status.*/, clientHtml));
    write('main.js', clientJs);
    return withVite(async url => {
      const owner = await openElsewhere(`${url}owner.html`);
      await add(owner, 'tea');
      await press(owner, 'Invite a person');
      const link = await owner.page.locator('output:not(:empty)').innerText();
      const invited = await openElsewhere(link);
      await press(invited, 'Accept the invitation');
      await shows(invited, 'tea');
      await add(invited, 'jam');
      await shows(owner, 'jam,tea');

      const stranger = await openElsewhere(link);
      await press(stranger, 'Accept the invitation');
      await stranger.page.getByRole('alert').getByText('used up').waitFor();
      await stranger.close();

      const [file] = await Promise.all([
        owner.page.waitForEvent('download'),
        press(owner, 'Back up'),
      ]);
      const path = await file.path();
      await owner.close();
      const restored = await openElsewhere(`${url}owner.html`);
      await restored.page.locator('#invite:enabled').waitFor();
      await restored.page.getByLabel('Restore').setInputFiles(path);
      await press(restored, 'Admit the people of this backup');
      await shows(restored, 'jam,tea');
      await invited.page.reload();
      await shows(invited, 'jam,tea');
      await add(invited, 'oil');
      await shows(restored, 'jam,oil,tea');
      await Promise.all([invited.close(), restored.close()]);
    });
  });
});
