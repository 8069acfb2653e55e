import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { ROOT } from '../../support/runner/files.ts';
import { Lab, type TabBrowser } from '../tabs/harness.ts';
import { createProject } from './install-package.ts';
import { serveProject, type ServedProject } from './served-project.ts';

const FILES = {
  'index.html': `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8" />
    <title>Tasks</title>
    <link rel="stylesheet" href="/style.css" />
  </head>
  <body><main id="board"></main><script type="module" src="/main.tsx"></script></body>
</html>
`,
  // The demo's own entry also starts the header that all demo pages share.
  'main.tsx': `import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { useRing } from 'tabring/react';
import { Board } from './board.tsx';

function App() {
  const { ring, error } = useRing({ network: 'tasks', signaling: import.meta.env.VITE_SIGNALING });
  const name = new URLSearchParams(location.search).get('name') ?? 'Guest';
  if (error) return <p role="alert">{String(error)}</p>;
  return ring && <Board ring={ring} name={name} />;
}

createRoot(document.querySelector('main')!).render(<StrictMode><App /></StrictMode>);
`,
  'package.json': JSON.stringify({ private: true, type: 'module' }),
  // As Vite's template for React and TypeScript has it.
  'tsconfig.json': JSON.stringify({
    compilerOptions: {
      target: 'ES2023',
      lib: ['ES2023', 'DOM', 'DOM.Iterable'],
      module: 'ESNext',
      moduleResolution: 'bundler',
      allowImportingTsExtensions: true,
      verbatimModuleSyntax: true,
      jsx: 'react-jsx',
      types: ['vite/client'],
      skipLibCheck: true,
      strict: true,
      noEmit: true,
    },
  }),
};

/** The machine may be busy. */
const PATIENCE = { timeout: 20_000 };
const PICTURE = join(ROOT, 'demo/ring-of-nine-tabs.png');

/** The board in one tab, as its user sees it. */
class BoardTab {
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  card(title: string): Locator {
    return this.page.getByRole('listitem', { name: title, exact: true });
  }

  async add(list: string, title: string): Promise<void> {
    const field = this.page.getByRole('region', { name: list }).getByLabel('New card');
    await field.fill(title);
    await field.press('Enter');
    await this.card(title).waitFor(PATIENCE);
  }

  async click(name: string): Promise<void> {
    await this.page.getByRole('button', { name, exact: true }).click(PATIENCE);
  }

  /** Waits until the lists have these cards, and no others have any. */
  async untilShown(lists: Readonly<Record<string, readonly string[]>>): Promise<void> {
    const expected = JSON.stringify(lists);
    const read = (): Promise<string> =>
      this.page.evaluate(() => {
        const sections = [...document.querySelectorAll('section')].map(section => [
          section.ariaLabel,
          Array.from(section.querySelectorAll('li'), item => item.ariaLabel),
        ]);
        return JSON.stringify(Object.fromEntries(sections.filter(([, cards]) => cards?.length)));
      });
    const shown = await untilTrue(read, now => now === expected, PATIENCE.timeout);
    assert.equal(shown, expected, await this.page.locator('main').innerText());
  }
}

/** The tests follow each other on one board: to meet takes two browsers longer than all that they do then. */
describe('a task board on collections with React, StrictMode and Vite', () => {
  const project = createProject(FILES, 'demo/tasks');
  let installed: ServedProject;
  let lab: Lab;
  let browser: TabBrowser;
  /** Two people, each with a browser. */
  let ann: BoardTab;
  let bob: BoardTab;

  before(async () => {
    installed = await serveProject(project);
    lab = await Lab.start();
    const open = async (name: string): Promise<BoardTab> => {
      browser = await lab.launch({ profile: true });
      const { page } = await browser.openTab(`${installed.url}?name=${name}`);
      await page.getByRole('heading', { name: 'Tasks' }).waitFor(PATIENCE);
      return new BoardTab(page);
    };
    // Else both would found the board, each for itself, before they met.
    ann = await open('Ann');
    bob = await open('Bob');
  });

  after(async () => {
    await lab.close();
    await installed.close();
  });

  it('compiles with the declarations of the package', () => {
    const compiler = join(project, 'node_modules/typescript/bin/tsc');
    const { stdout } = spawnSync(process.execPath, [compiler], { cwd: project, encoding: 'utf8' });
    assert.equal(stdout, '');
  });

  it('has cards that two people drag, move by keys, and put back', async () => {
    for (const title of ['Water', 'Feed', 'Bake']) await ann.add('To do', title);
    await bob.untilShown({ 'To do': ['Water', 'Feed', 'Bake'] });
    await bob.card('Bake').dragTo(bob.card('Water'));
    await ann.untilShown({ 'To do': ['Bake', 'Water', 'Feed'] });
    await ann.card('Feed').dragTo(ann.page.getByRole('heading', { name: 'Done' }));
    await bob.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed'] });

    await ann.card('Bake').focus();
    await ann.page.keyboard.press('Shift+ArrowDown');
    await ann.untilShown({ 'To do': ['Water', 'Bake'], Done: ['Feed'] });
    await ann.page.keyboard.press('Shift+ArrowRight');
    await ann.untilShown({ 'To do': ['Water'], Doing: ['Bake'], Done: ['Feed'] });
    await ann.page.keyboard.press('Shift+ArrowRight'); // It has kept the focus.
    await bob.untilShown({ 'To do': ['Water'], Done: ['Bake', 'Feed'] });

    await ann.click('Undo');
    await ann.click('Undo');
    await bob.untilShown({ 'To do': ['Water', 'Bake'], Done: ['Feed'] });
    await ann.click('Redo');
    await bob.untilShown({ 'To do': ['Water'], Doing: ['Bake'], Done: ['Feed'] });
    await bob.card('Bake').dragTo(bob.card('Water'));
    await ann.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed'] });
    await ann.click('Undo');
    await ann.page.getByRole('alert').getByText('has been changed since').waitFor(PATIENCE);
    await ann.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed'] });
  });

  it('has comments and pictures, which come back with their card', async () => {
    await bob.card('Feed').getByLabel('Comment').fill('It likes fish');
    await bob.card('Feed').getByLabel('Comment').press('Enter');
    await ann.card('Feed').getByText('It likes fish').waitFor(PATIENCE);
    await ann.card('Feed').getByLabel('Picture').setInputFiles(PICTURE);
    const picture = bob.card('Feed').locator('img');
    await picture.waitFor(PATIENCE);
    const width = await picture.evaluate(async (image: HTMLImageElement) => {
      await image.decode();
      return image.naturalWidth;
    });
    assert.ok(width > 100 && width <= 1_000, `the picture is ${width} pixels wide`);

    await bob.card('Feed').getByRole('button', { name: 'Delete' }).click();
    await ann.untilShown({ 'To do': ['Bake', 'Water'] });
    await bob.click('Undo');
    await ann.card('Feed').getByText('It likes fish').waitFor(PATIENCE);
    await ann.card('Feed').locator('img').waitFor(PATIENCE);
  });

  it('edits a title and removes a comment by keyboard, and refuses a title of spaces', async () => {
    const { keyboard } = ann.page;
    await ann.page.getByLabel('New card').first().fill('   ');
    await keyboard.press('Enter');

    await ann.card('Feed').focus();
    for (const key of ['Tab', 'Enter', 'Control+a', 'Space', 'Enter']) await keyboard.press(key);
    await keyboard.type(' Feed the cat ');
    await keyboard.press('Enter');
    await bob.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed the cat'] });
    await ann.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed the cat'] });

    // The card has the focus again. "Edit" and one arrow come before the comment's button.
    for (const key of ['Tab', 'Tab', 'Tab', 'Enter']) await keyboard.press(key);
    const comment = bob.page.getByText('It likes fish');
    await comment.waitFor({ state: 'detached', ...PATIENCE });

    await ann.click('Undo');
    await comment.waitFor(PATIENCE);
    await ann.click('Undo');
    await bob.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed'] });
  });

  it('keeps a half-typed comment and its cursor while another person moves the card', async () => {
    await ann.card('Feed').getByLabel('Comment').fill('Twice day');
    for (let left = 3; left > 0; left--) await ann.page.keyboard.press('ArrowLeft');

    await bob.card('Feed').press('Shift+ArrowLeft');
    await ann.untilShown({ 'To do': ['Bake', 'Water'], Doing: ['Feed'] });
    await ann.page.keyboard.type('a ');
    await ann.page.keyboard.press('Enter');
    await bob.card('Feed').getByText('Twice a day').waitFor(PATIENCE);

    await bob.click('Undo');
    await ann.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed'] });
    assert.equal(await ann.card('Feed').getByLabel('Comment').inputValue(), '');
  });

  it('finds cards, those that others add, too', async () => {
    await bob.page.getByLabel('Search').fill('watter');
    await bob.untilShown({ 'To do': ['Water'] });
    await ann.add('Done', 'Buy water');
    await bob.untilShown({ 'To do': ['Water'], Done: ['Buy water'] });
    await bob.page.getByLabel('Search').fill('');
    await bob.untilShown({ 'To do': ['Bake', 'Water'], Done: ['Feed', 'Buy water'] });
  });

  it('shows who is there, and their pointers, until they are gone', async () => {
    const here = ann.page.getByRole('list', { name: 'Here' });
    await here.getByText('Bob').first().waitFor(PATIENCE);
    await bob.page.getByRole('list', { name: 'Here' }).getByText('Ann').first().waitFor(PATIENCE);
    await bob.page.mouse.move(50, 60);
    await bob.page.mouse.move(300, 200, { steps: 20 });
    await here.locator('i[style="left: 300px; top: 200px;"]').waitFor(PATIENCE);
    await browser.kill();
    await here.getByText('Bob').first().waitFor({ state: 'detached', timeout: 15_000 });
  });
});
