import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { long } from '../../support/scale.ts';
import type { BrowserContext, Locator, Page } from 'playwright-core';
import { withBrowser, withLab, type TabBrowser } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';
import { serveProject, type ServedProject } from './served-project.ts';

const FILES = {
  'index.html': `<!doctype html>
<html lang="en">
  <head><meta charset="utf-8" /><title>Tasks</title></head>
  <body><script type="module" src="/main.tsx"></script></body>
</html>
`,
  'package.json': JSON.stringify({ private: true, type: 'module' }),
  'tsconfig.json': JSON.stringify({ compilerOptions: { jsx: 'react-jsx' } }),
};

/** A key whose owners are just changing is there again within seconds; the machine may be busy. */
const PATIENCE = { timeout: 30_000 };

/** The board in one tab, as its user sees it. */
class BoardTab {
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  list(title: string): Locator {
    return this.page.getByRole('region', { name: title, exact: true });
  }

  async add(title: string, text: string): Promise<void> {
    const field = this.list(title).getByLabel('New card');
    await field.pressSequentially(text);
    await field.press('Enter');
  }

  card(title: string, index = 0): Locator {
    return this.list(title).getByRole('listitem').nth(index);
  }

  async untilSaved(): Promise<void> {
    await this.page.getByText('All is saved').waitFor(PATIENCE);
    assert.deepEqual(await this.page.getByRole('alert').allInnerTexts(), []);
  }

  /** Waits until the lists have these cards. */
  async untilShown(lists: Readonly<Record<string, readonly string[]>>): Promise<void> {
    const read = (): Promise<Record<string, string[]>> =>
      this.page.evaluate(titles => {
        const shown = titles.map(title => {
          const cards = document.querySelectorAll<HTMLInputElement>(
            `section[aria-label="${title}"] input[aria-label=Card]`,
          );
          return [title, [...cards].map(card => card.value)];
        });
        return Object.fromEntries(shown) as Record<string, string[]>;
      }, Object.keys(lists));
    const isRight = (shown: object): boolean => JSON.stringify(shown) === JSON.stringify(lists);
    const shown = await untilTrue(read, isRight, PATIENCE.timeout);
    assert.deepEqual(shown, lists, await this.page.locator('main').innerText());
  }
}

// task-board.node.test.ts has the same tools, and testing/in-page.page.test.ts opens the data of tabs that have ended.
long(describe)('a task board with React, StrictMode and Vite', () => {
  let installed: ServedProject;
  before(async () => {
    installed = await serveProject(createProject(FILES, 'test/system/application/board'));
  });
  after(() => installed.close());

  async function open(browser: TabBrowser, board: string, context?: BrowserContext) {
    const tab = await browser.openTab(`${installed.url}?board=${board}`, context);
    await tab.page.getByRole('heading', { name: 'Tasks' }).waitFor(PATIENCE);
    return new BoardTab(tab.page);
  }

  it('is the same in two browsers while cards are written, moved and deleted', () =>
    withLab({}, async lab => {
      const browsers = [await lab.launch({ profile: true }), await lab.launch({ profile: true })];
      const opened = await Promise.all(browsers.map(each => open(each, 'two')));
      const [here, there] = opened as [BoardTab, BoardTab];
      await here.add('To do', 'Water the plants');
      await there.untilShown({ 'To do': ['Water the plants'], Doing: [] });
      await there.add('To do', 'Feed the cat');
      await here.untilShown({ 'To do': ['Water the plants', 'Feed the cat'] });
      await here.card('To do').getByLabel('Card').press('End');
      await here
        .card('To do')
        .getByLabel('Card')
        .pressSequentially(' in the kitchen', { delay: 30 });
      await there.card('To do', 1).getByLabel('Move to').selectOption('Doing');
      const written = { 'To do': ['Water the plants in the kitchen'], Doing: ['Feed the cat'] };
      await here.untilShown(written);
      await there.untilShown(written);
      await here.card('Doing').getByRole('button', { name: 'Delete' }).click();
      for (const tab of [here, there]) {
        await tab.untilShown({ ...written, Doing: [] });
        await tab.untilSaved();
      }
    }));

  it('has its cards after tabs are loaded again, duplicated and closed, the last one too', () =>
    withBrowser({ profile: true }, async browser => {
      const first = await open(browser, 'one&local');
      await first.add('To do', 'Call the dentist');
      await first.untilSaved();
      const cards = { 'To do': ['Call the dentist'] };
      await first.page.reload();
      await first.untilShown(cards);

      // A duplicate has the session storage of the original, as a page that this one opens has.
      const opened = first.page.waitForEvent('popup');
      await first.page.evaluate(() => void window.open(location.href));
      const duplicate = new BoardTab(await opened);
      await duplicate.untilShown(cards);
      await duplicate.add('To do', 'Buy milk');
      const both = { 'To do': ['Call the dentist', 'Buy milk'] };
      await first.untilShown(both);
      await duplicate.untilSaved();

      await first.page.close({ runBeforeUnload: true });
      await duplicate.card('To do').getByLabel('Move to').selectOption('Done');
      const moved = { 'To do': ['Buy milk'], Done: ['Call the dentist'] };
      await duplicate.untilShown(moved);
      await duplicate.untilSaved();
      await duplicate.page.close({ runBeforeUnload: true });
      await (await open(browser, 'one&local')).untilShown(moved);
    }));

  it('has its cards when its only tab was closed and is opened again', () =>
    withBrowser({ profile: true }, async browser => {
      const first = await open(browser, 'again&local');
      await first.add('To do', 'Pay the rent');
      await first.untilSaved();
      await first.page.close({ runBeforeUnload: true });
      const second = await open(browser, 'again&local');
      await second.untilShown({ 'To do': ['Pay the rent'] });
      await second.add('To do', 'Bake bread');
      await second.untilSaved();
      await second.page.reload();
      await second.untilShown({ 'To do': ['Pay the rent', 'Bake bread'] });
    }));

  it('comes back from a backup in another browser that has it open, and stays', () =>
    withLab({}, async lab => {
      const old = await lab.launch({ profile: true });
      const before = await open(old, 'backup');
      await before.add('To do', 'Renew the passport');
      await before.untilSaved();
      const saved = before.page.waitForEvent('download');
      await before.page.getByRole('button', { name: 'Save a backup' }).click();
      const buffer = readFileSync(await (await saved).path());
      // Its disk is lost: nobody is there to ask when the file is imported.
      const page = await open(await lab.launch({ profile: true }), 'other');
      await old.kill();
      await page.page.goto(`${installed.url}?board=backup`);
      await page.page
        .getByLabel('Import a backup')
        .setInputFiles({ name: 'backup.tabring', mimeType: 'application/octet-stream', buffer });
      await page.untilShown({ 'To do': ['Renew the passport'] });
      await page.page.reload();
      await page.untilShown({ 'To do': ['Renew the passport'] });
    }));
});
