import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { builtPages } from '../../../support/runner/built.ts';
import { withBrowser } from '../harness.ts';

describe('a page of the demo that is opened from disk', () => {
  it('says that it cannot work, and why', () =>
    withBrowser({ ignorePageErrors: true }, async browser => {
      const folder = await builtPages();
      for (const page of ['index.html', 'demo/bank/index.html', 'demo/simulation/index.html']) {
        const tab = await browser.openTab(pathToFileURL(join(folder, page)).href);
        const text = await tab.evaluate(() => document.body.innerText);
        assert.match(text, /^This page was opened from disk .* cannot work.*npm start/);
      }
    }));
});
