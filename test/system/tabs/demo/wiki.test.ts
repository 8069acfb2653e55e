import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, before, describe, it } from 'node:test';
import * as Y from 'yjs';
import { parseMarkup } from '../../../../demo/wiki/markup.ts';
import { mergeTexts } from '../../../../demo/wiki/merge.ts';
import { SAMPLE_PAGES } from '../../../../demo/wiki/sample-pages.ts';
import { isLong, long } from '../../../support/scale.ts';
import { BUSY_LINKS } from './demo-links.ts';
import { Lab, withBrowser, type Tab, type TabBrowser } from '../harness.ts';

/** The wiki's page as people use it: they read, write, search and press keys. */
const PATIENCE_MS = 20_000;

async function openWiki(browser: TabBrowser, network: string): Promise<Tab> {
  const tab = await browser.openTab(`/demo/wiki/?network=${network}&empty&${BUSY_LINKS}`);
  await tab.page.getByRole('heading', { name: 'Opening the wiki' }).waitFor({ state: 'detached' });
  return tab;
}

async function goTo(tab: Tab, address: Readonly<Record<string, string>>): Promise<void> {
  const hash = new URLSearchParams(address).toString();
  await tab.evaluate(to => void (location.hash = to), hash);
}

/** Opens a page for writing, and returns its text. */
async function beginEdit(tab: Tab, title: string): Promise<string> {
  await goTo(tab, { view: 'edit', title });
  return textOf(tab).inputValue({ timeout: PATIENCE_MS });
}

function textOf(tab: Tab) {
  return tab.page.getByLabel('Text', { exact: true });
}

/** Presses the keys that save, and tells what comes of it. */
async function save(tab: Tab): Promise<'saved' | 'conflict'> {
  await textOf(tab).press('Control+Enter');
  await tab.waitFor(
    () => {
      const said = document.querySelector('.said')?.textContent ?? '';
      return document.querySelector('.done')?.textContent !== '' || said.startsWith('Not saved');
    },
    {
      timeoutMs: PATIENCE_MS,
      what: `${tab.name} has saved`,
      state: () => document.querySelector('wiki-app')?.textContent,
    },
  );
  const said = await tab.evaluate(() => document.querySelector('.said')?.textContent ?? '');
  assert.ok(said === '' || said === 'Not saved yet: see above.', said);
  return said === '' ? 'saved' : 'conflict';
}

async function write(tab: Tab, title: string, text: string): Promise<void> {
  await beginEdit(tab, title);
  await textOf(tab).fill(text);
  assert.equal(await save(tab), 'saved');
}

/** Adds a line; where others have added one in the same place, both are kept. */
async function addLine(tab: Tab, title: string, line: string): Promise<void> {
  await textOf(tab).fill(`${await beginEdit(tab, title)}\n${line}`);
  for (let attempt = 1; (await save(tab)) === 'conflict'; attempt++) {
    assert.ok(attempt < 10, 'always a conflict');
  }
}

async function untilShown(tab: Tab, text: string, selector = 'wiki-app'): Promise<void> {
  await tab.waitFor(
    ([where, wanted]) => document.querySelector(where!)?.textContent?.includes(wanted!),
    {
      arg: [selector, text],
      timeoutMs: PATIENCE_MS,
      what: `${tab.name} shows “${text}”`,
      state: () => document.querySelector('wiki-app')?.textContent,
    },
  );
}

async function untilWritten(tab: Tab, text: string): Promise<void> {
  await tab.waitFor(wanted => document.querySelector('textarea')?.value === wanted, {
    arg: text,
    timeoutMs: PATIENCE_MS,
    what: `${tab.name} has “${text}”`,
    state: () => document.querySelector('textarea')?.value,
  });
}

/** Shares the open editor's text, and returns what it is then. */
async function writeTogether(tab: Tab): Promise<string> {
  await tab.page.getByRole('button', { name: 'Write together' }).click();
  await untilShown(tab, 'sees what you type', '.said');
  return textOf(tab).inputValue();
}

async function cancel(tab: Tab): Promise<void> {
  await tab.page.getByRole('button', { name: 'Cancel' }).click();
  await textOf(tab).waitFor({ state: 'detached' });
}

async function search(tab: Tab, words: string): Promise<void> {
  await tab.page.getByRole('searchbox').fill(words);
}

/** One writer's lines, of which each was confirmed. */
async function keepWriting(tab: Tab, name: string, count: number): Promise<readonly string[]> {
  const lines = Array.from({ length: count }, (_, at) => `- ${name} ${at + 1}`);
  for (const line of lines) await addLine(tab, 'Log', line);
  return lines;
}

describe('the wiki', () => {
  it('loses no confirmed edit of several tabs, while one is killed and another one opened', () =>
    withBrowser({}, async browser => {
      const [writerCount, lineCount] = isLong ? [3, 2] : [2, 1];
      const tabs: Tab[] = [];
      while (tabs.length < writerCount) tabs.push(await openWiki(browser, 'wiki-edits'));
      const [ann, bob] = tabs as [Tab, Tab];
      const victim = await openWiki(browser, 'wiki-edits');
      await write(ann, 'Log', '# Log');
      const last = await keepWriting(victim, 'victim', 1);
      const writing = tabs.map((tab, at) => keepWriting(tab, `writer${at}`, lineCount));
      await victim.kill();
      const newcomer = await openWiki(browser, 'wiki-edits');
      const lines = (
        await Promise.all([...writing, keepWriting(newcomer, 'newcomer', lineCount)])
      ).flat();

      await goTo(newcomer, { title: 'Log' });
      await untilShown(newcomer, `newcomer ${lineCount}`, '.prose');
      const text = await beginEdit(newcomer, 'Log');
      for (const line of [...last, ...lines]) assert.ok(text.split('\n').includes(line), line);

      await goTo(bob, { view: 'history', title: 'Log' });
      await untilShown(bob, 'Revision 1', '.changes');
      const numbers = await bob.evaluate(() =>
        [...document.querySelectorAll('.changes a')].map(link =>
          Number(link.textContent?.replace('Revision', '')),
        ),
      );
      assert.equal(numbers.length, 1 + last.length + lines.length);
      assert.deepEqual(
        numbers,
        numbers.map((_, at) => numbers.length - at),
      );

      await write(tabs.at(-1)!, 'Log', `${text}\nxylophone`);
      for (const tab of [ann, newcomer]) {
        await search(tab, 'xylophon');
        await untilShown(tab, 'xylophone', '.hits');
      }
    }));
});

describe('a new wiki', () => {
  long(it)(
    'gets its sample pages once when several tabs open together, and keeps edits to them',
    () =>
      withBrowser({}, async browser => {
        const path = `/demo/wiki/?network=wiki-samples&${BUSY_LINKS}`;
        const tabs = await browser.openTabs(3, path);
        for (const tab of tabs) await untilShown(tab, 'Open this page in a second tab', '.prose');
        await write(tabs[0]!, 'Home', 'Our own text');
        const late = await browser.openTab(path);
        await untilShown(late, 'Our own text', '.prose');
        await goTo(late, { view: 'recent' });
        await untilShown(late, 'Sandbox', '.changes');
        const changeCount = await late.page.locator('.changes > li').count();
        assert.equal(changeCount, Object.keys(SAMPLE_PAGES).length + 1);
      }),
  );
});

describe('the wiki, in two tabs', () => {
  let lab: Lab;
  let browser: TabBrowser;
  let ann: Tab;
  let bob: Tab;
  before(async () => {
    lab = await Lab.start();
    browser = await lab.launch();
    ann = await openWiki(browser, 'wiki-pair');
    bob = await openWiki(browser, 'wiki-pair');
  });
  after(() => lab.close());

  it('merges changes of different places, and shows those of the same place side by side', async () => {
    await write(ann, 'Tea', 'Green tea is best.\n\nBlack tea is strong.');
    for (const tab of [ann, bob]) await beginEdit(tab, 'Tea');
    await textOf(ann).fill('White tea is best.\n\nBlack tea is strong.');
    await textOf(bob).fill('Green tea is best.\n\nBlack tea is too strong.');
    assert.equal(await save(ann), 'saved');
    await untilShown(bob, 'since you started');
    assert.equal(await save(bob), 'saved');
    await untilShown(bob, 'merged with changes from other tabs', '.done');
    for (const text of ['White tea is best.', 'Black tea is too strong.']) {
      await untilShown(ann, text, '.prose');
    }

    const text = await beginEdit(ann, 'Tea');
    assert.equal(await beginEdit(bob, 'Tea'), text);
    await textOf(ann).fill(text.replace('White', 'Yellow'));
    await textOf(bob).fill(text.replace('White', 'Red'));
    assert.equal(await save(ann), 'saved');
    assert.equal(await save(bob), 'conflict');
    const sides = await bob.page.locator('.sides section').allInnerTexts();
    assert.match(sides[0]!, /Yellow tea/);
    assert.match(sides[1]!, /Red tea/);
    await bob.page.getByRole('button', { name: 'Use mine' }).click();
    assert.equal(await save(bob), 'saved');
    await untilShown(ann, 'Red tea is best.', '.prose');

    await goTo(ann, { view: 'revision', title: 'Tea', revision: '4' });
    await untilShown(ann, 'Yellow', '.comparison ins');
    await addLine(bob, 'Tea', 'Coffee is no tea.');
    await ann.page.getByRole('button', { name: 'Restore revision 4' }).click();
    await untilShown(ann, 'saved as revision 7. Revision 6 was saved meanwhile', '.done');
    await untilShown(bob, 'Yellow tea is best.', '.prose');
    assert.doesNotMatch(await bob.page.locator('.prose').innerText(), /Coffee/);
  });

  it('lets several people write in one text at once, and one of them save it', async () => {
    await write(ann, 'Poem', 'Roses are red.');
    for (const tab of [ann, bob]) {
      await beginEdit(tab, 'Poem');
      await writeTogether(tab);
    }
    await textOf(ann).press('Control+End');
    await textOf(bob).press('Control+Home');
    await textOf(ann).pressSequentially(' Violets');
    await textOf(bob).pressSequentially('A poem: ');
    await textOf(ann).pressSequentially(' are blue.');
    const text = 'A poem: Roses are red. Violets are blue.';
    for (const tab of [ann, bob]) await untilWritten(tab, text);
    assert.equal(await save(ann), 'saved');
    await untilShown(ann, text, '.prose');
    await textOf(bob).press('Control+End');
    await textOf(bob).pressSequentially(' The end.');
    assert.equal(await save(bob), 'saved');
    await untilShown(bob, 'Saved as revision 3.', '.done');
    await untilShown(ann, `${text} The end.`, '.prose');
  });

  it('opens a shared text that release 0.6.0 has stored, and keeps further edits', async () => {
    await write(ann, 'Song', 'La');
    const doc = new Y.Doc();
    doc.getText().insert(0, 'La la, unsaved');
    doc.getMap('page').set('base', 1);
    const state = `Uint8Array.of(${Y.encodeStateAsUpdate(doc).join()})`;
    const row = `{ id: 'song', session: '1-2-3', base: 1, state: ${state} }`;
    await ann.page.evaluate(`document.querySelector('wiki-app').wiki.shared.put(${row})`);
    await beginEdit(ann, 'Song');
    assert.equal(await writeTogether(ann), 'La la, unsaved');
    await textOf(ann).fill('La la, unsaved still');
    await goTo(ann, { title: 'Song' });
    await untilShown(ann, 'La', '.prose');

    await beginEdit(bob, 'Song');
    await writeTogether(bob);
    await untilWritten(bob, 'La la, unsaved still');
    await cancel(bob);
  });

  it('gives the next writer no text that the last one has cancelled', async () => {
    await write(ann, 'Story', 'Once.');
    await beginEdit(ann, 'Story');
    await writeTogether(ann);
    await textOf(ann).fill('Nonsense.');
    await cancel(ann);

    await beginEdit(bob, 'Story');
    await textOf(bob).fill('Twice.');
    assert.equal(await writeTogether(bob), 'Twice.');

    // Bob is still writing, so Ann's next "Cancel" neither takes his text nor ends his session.
    await beginEdit(ann, 'Story');
    await writeTogether(ann);
    await untilWritten(ann, 'Twice.');
    await cancel(ann);
    await untilShown(ann, 'Once.', '.prose');
    await textOf(bob).fill('Thrice.');

    // He cancels in a later editor, which has his draft but no open session.
    await goTo(bob, { title: 'Story' });
    await untilShown(bob, 'Once.', '.prose');
    assert.equal(await beginEdit(bob, 'Story'), 'Thrice.');
    await cancel(bob);
    await beginEdit(ann, 'Story');
    assert.equal(await writeTogether(ann), 'Once.');
    await cancel(ann);
  });

  it('stops saying "Not saved" when the text of a rejected save has been saved', async () => {
    await write(bob, 'Story', 'Long ago.');
    // A draft that continues an offline edit goes through the outbox.
    await ann.evaluate(() => {
      const draft = { text: 'Yesterday.', base: 1, from: 'Once.' };
      sessionStorage.setItem(`tabring-wiki draft ${location.search} story`, JSON.stringify(draft));
    });
    await beginEdit(ann, 'Story');
    await textOf(ann).press('Control+Enter');
    await ann.page.getByRole('button', { name: 'Open in the editor' }).click();
    await untilWritten(ann, 'Long ago.\nYesterday.');
    assert.equal(await save(ann), 'saved');
    await ann.page.getByText('All changes saved').waitFor();
    assert.equal(await ann.page.getByText('Not saved').count(), 0);
  });

  it('shows in links and in "All pages" what another tab has written', async () => {
    await write(ann, 'Story', 'See [[Sequel]].');
    await ann.page.locator('.prose a.missing').waitFor();
    await write(bob, 'Sequel', 'Later.');
    await ann.page.locator('.prose a:not(.missing)').waitFor();

    await goTo(ann, { view: 'all' });
    await untilShown(ann, 'Sequel', 'wiki-all');
    await write(bob, 'Trilogy', 'Last.');
    await untilShown(ann, 'Trilogy', 'wiki-all');
  });

  it('is used with the keyboard alone, from the first page to its category and the pages that link to it', async () => {
    const tab = await openWiki(browser, 'wiki-keys');
    const { keyboard } = tab.page;
    await untilShown(tab, 'no home page yet');
    await tabTo(tab, 'Write the first page');
    await keyboard.press('Enter');
    await untilShown(tab, 'Write “Home”');
    await tabTo(tab, 'Text');
    await keyboard.type('See the [[Garden]]. [[category:Places]] <img src=x onerror=alert(1)>');
    await keyboard.press('Control+s');
    await untilShown(tab, 'Saved as revision 1.', '.done');
    await untilShown(tab, '<img src=x onerror=alert(1)>', '.prose');
    assert.equal(await tab.page.locator('.prose img').count(), 0);

    await tabTo(tab, 'Garden');
    await keyboard.press('Enter');
    await untilShown(tab, 'This page does not exist yet.');
    await tabTo(tab, 'Home', '.related');
    await keyboard.press('Enter');
    await untilShown(tab, 'See the Garden');
    await tabTo(tab, 'Places');
    await keyboard.press('Enter');
    await untilShown(tab, 'Home', 'wiki-categories .titles');
    await tab.page.getByRole('searchbox').focus();
    await keyboard.type('gardn');
    await untilShown(tab, 'Home', '.hits');
    await keyboard.press('Enter');
    await untilShown(tab, 'See the Garden', '.prose');
  });

  it('takes pages from a file, and gives all of them back', async () => {
    const tab = ann;
    await goTo(tab, { view: 'files' });
    const table = 'title,text\r\nPear,"A fruit, [[category:Fruit]]"\r\nPlum,See [[Pear]]\r\n';
    const choose = (name: string, text: string) =>
      tab.page
        .getByLabel('File')
        .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });
    await choose('pages.csv', `${table}[bad],x\r\n`);
    await tab.page.getByRole('button', { name: 'Import' }).click();
    await untilShown(tab, 'no brackets');
    await choose('pages.csv', table);
    await tab.page.getByRole('button', { name: 'Import' }).click();
    await untilShown(tab, '2 pages imported.');
    const downloading = tab.page.waitForEvent('download');
    await tab.page.getByRole('button', { name: 'JSON Lines' }).click();
    const lines = (await readFile(await (await downloading).path(), 'utf8')).trim().split('\n');
    const texts = lines.map(line => (JSON.parse(line) as { text: string }).text);
    // In the order of their titles, before those of the other tests.
    assert.deepEqual(texts.slice(0, 2), ['A fruit, [[category:Fruit]]', 'See [[Pear]]']);
    await goTo(tab, { title: 'Pear' });
    await untilShown(tab, 'Plum', '[aria-label="Pages that link here"]');
  });

  it('names the control that a file needs, and imports its own table', async () => {
    const { page } = ann;
    await goTo(ann, { view: 'files' });
    const submit = () => page.getByRole('button', { name: 'Import' }).click();
    const buffer = Buffer.from('Title;Text;Shelf\r\nQuince;Gelée;3\r\n', 'latin1');
    await page.getByLabel('File').setInputFiles({ name: 'a.csv', mimeType: 'text/csv', buffer });
    await submit();
    await untilShown(ann, 'Choose its encoding');
    await page.getByLabel('Encoding').selectOption('windows-1252');
    await submit();
    await untilShown(ann, 'tick “Ignore other columns”');
    await page.getByLabel('Ignore other columns').check();
    await submit();
    await untilShown(ann, '1 page imported.');
    const downloading = page.waitForEvent('download');
    await page.getByRole('button', { name: 'CSV for spreadsheets' }).click();
    const path = await (await downloading).path();
    assert.match(await readFile(path, 'utf8'), /Quince,Gelée/);
    await page.getByLabel('Ignore other columns').uncheck();
    await page.getByLabel('File').setInputFiles(path);
    await submit();
    await untilShown(ann, 'pages imported.');
  });
});

/** Presses the Tab key until that element has the focus. */
async function tabTo(tab: Tab, name: string, within = 'wiki-app'): Promise<void> {
  for (let presses = 0; presses < 60; presses++) {
    await tab.page.keyboard.press('Tab');
    const isThere = await tab.evaluate(
      ([wanted, where]) => {
        const focused = document.activeElement;
        if (!focused?.closest(where!)) return false;
        const label = focused instanceof HTMLTextAreaElement ? focused.labels[0] : focused;
        return label?.textContent?.trim().startsWith(wanted!) === true;
      },
      [name, within],
    );
    if (isThere) return;
  }
  throw new Error(`the Tab key does not lead to “${name}”`);
}

describe('texts of the wiki', () => {
  it('are merged without losing what either side has written', () => {
    const base = 'One. Two.\nThree.\n';
    const merged = mergeTexts(base, 'One! Two.\nThree.\n', 'One. Two.\nThree.\nFour.\n');
    assert.deepEqual(merged, { text: 'One! Two.\nThree.\nFour.\n', isClean: true });
    const both = mergeTexts(base, `${base}Their line.\n`, `${base}My line.\n`);
    assert.equal(both.isClean, false);
    assert.equal(both.text, `${base}Their line.\nMy line.\n`);
    assert.deepEqual(mergeTexts('', 'same', 'same'), { text: 'same', isClean: true });
  });

  it('keep each new sentence of both sides, whatever else these have changed', () => {
    let seed = 7;
    const random = (count: number): number => (seed = (seed * 48_271) % 2_147_483_647) % count;
    for (let run = 0; run < 2_000; run++) {
      const base = Array.from({ length: random(12) }, () => ['a. ', 'b. ', 'c.\n'][random(3)]!);
      const change = (word: string): string => base.toSpliced(random(12), random(4), word).join('');
      const [theirs, mine] = [change('Theirs. '), change('Mine.\n')];
      const { text } = mergeTexts(base.join(''), theirs, mine);
      assert.ok(text.includes('Theirs.') && text.includes('Mine.'), JSON.stringify({ base, text }));
      assert.equal(mergeTexts(base.join(''), base.join(''), mine).text, mine);
    }
  });

  it('are read with a bounded search for each closing mark, whatever is in them', () => {
    for (const part of ['*', '**a ', '*a ', '[[', '[[a', '`', 'https://', '# ', '- ', '\n\n a']) {
      assert.ok(parseMarkup(part.repeat(20_000)).length > 0);
    }
    // Without the bound, a text of opening marks would take quadratic time.
    for (const markup of ['*a*', '**a**', '[[a]]', '[[b|a]]', '`a`']) {
      const text = markup.replace('a', 'a'.repeat(501));
      assert.deepEqual(parseMarkup(text), [
        { type: 'paragraph', content: [{ type: 'text', text }] },
      ]);
    }
  });
});
