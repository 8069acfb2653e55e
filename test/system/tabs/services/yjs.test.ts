import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Page } from 'playwright-core';
import { waitFor } from '../../../../scripts/lab/lab.ts';
import { blocksOf, read } from '../../../project/documentation/pages.ts';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withLab } from '../harness.ts';
import type {} from '../pages/yjs.ts';

/* Goal: the guide's editor, with CodeMirror's unmodified binding, works between real browsers and through a vault. */

const PAGE = '/test/system/tabs/pages/yjs.html?name=';

const shows = (page: Page, text: string) =>
  waitFor(page, wanted => window.editorText?.() === wanted, {
    arg: text,
    what: `the editor shows ${text}`,
    timeoutMs: 30_000,
    state: () => window.editorText?.(),
  });

async function type(page: Page, key: 'Home' | 'End', text: string): Promise<void> {
  await page.getByRole('textbox').press(`Control+${key}`);
  await page.keyboard.type(text);
}

it("has the guide's code in its page and in the example for Tiptap", () => {
  const [example = '', tiptap = ''] = blocksOf('docs/build/shared-text.md');
  assert.equal(tiptap.trim(), read('examples/tiptap/editor.js').trim()); // That example has its own test.
  const body = example.slice(example.indexOf('  const doc'));
  assert.ok(body.length > 100 && read('test/system/tabs/pages/yjs.ts').includes(body));
});

// `apps/yjs/provider.test.ts` has text, cursors and offline edits, and `examples/tiptap` has them in real browsers.
long(it)(
  'shows text and cursors, keeps offline typing across a reload, and leaves all in the vault',
  () =>
    withLab(NO_GRACE, async lab => {
      const net = await lab.network();
      const [ann, bob] = [await net.person(), await net.person()];
      const anns = await ann.open(`${PAGE}Ann`);
      await type(anns, 'End', 'Tea');
      await net.settled();
      const bobs = await bob.open(`${PAGE}Bob`);
      await shows(bobs, 'Tea[Ann]');
      await type(bobs, 'Home', 'Green ');
      await shows(anns, 'Green [Bob]Tea');
      await type(anns, 'End', ' at five');
      await shows(bobs, 'Green Tea at five[Ann]');
      await net.settled();

      await bob.offline();
      await type(bobs, 'End', ' or six');
      await type(anns, 'Home', 'Hot ');
      // No timer fires between the last keystroke and the reload. The test accepts the browser's question.
      const reloaded = bobs.waitForEvent('load');
      await bobs.evaluate(() => {
        document.execCommand('insertText', false, '!');
        queueMicrotask(() => location.reload());
      });
      await reloaded;
      await shows(bobs, 'Green Tea at five or six!');
      await waitFor(bobs, () => !Object.keys(localStorage).some(key => key.includes('yjs/')));
      await shows(anns, 'Hot Green Tea at five');

      await bob.online();
      await net.settled();
      const all = 'Hot Green Tea at five or six!';
      await shows(anns, all);
      const second = await bob.open(`${PAGE}Bob's other tab`);
      await anns.close();
      await shows(second, all);
      await type(second, 'End', '!');
      await shows(bobs, `${all}![Bob's other tab]`);
      await net.settled();

      // A logout in one tab counts the keys that the other has not saved yet, also if local storage lacks them.
      await second.evaluate(() => window.stallSaving!());
      await type(second, 'End', '?');
      await waitFor(second, () => Object.keys(localStorage).some(key => key.includes('yjs/')));
      await second.evaluate(() => {
        const kept = Object.keys(localStorage).filter(key => key.includes('yjs/'));
        for (const key of kept) localStorage.removeItem(key);
      });
      assert.equal(await bobs.evaluate(() => window.logOut!()), 'busy');
      await second.evaluate(() => window.resumeSaving!());
      await shows(bobs, `${all}!?[Bob's other tab]`);
      await net.settled();

      await second.close();
      await bobs.close();
      const cys = await (await net.person()).open(`${PAGE}Cy`);
      await shows(cys, `${all}!?`);

      // Nor does a logout destroy the only copy of a file, also in a later page that does not open the files.
      const id = await cys.evaluate(() => window.addGuarded!());
      await cys.reload();
      await shows(cys, `${all}!?`);
      assert.equal(await cys.evaluate(() => window.logOut!()), 'busy');

      await cys.evaluate(file => window.free!(file), id);
      assert.equal(await cys.evaluate(() => window.logOut!()), undefined);
    }),
);
