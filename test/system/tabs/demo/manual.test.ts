import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { serveFolder } from '../../../../scripts/lab/web-server.ts';
import { MANUAL } from '../../../project/documentation/pages.ts';
import { DIST } from '../../../support/runner/package.ts';
import { assertAccessible, LAPTOP } from '../accessible.ts';
import { BROWSER_DEFAULTS, TabBrowser } from '../harness.ts';

const SITE = join(DIST, 'manual');
const skip = !existsSync(SITE) && 'needs "npm run manual"';
const read = (path: string): string => readFileSync(join(DIST, path), 'utf8');
const valuesOf = (html: string, pattern: RegExp): string[] =>
  Array.from(html.matchAll(pattern), ([, value = '']) => value);

describe('the documentation site', { skip }, () => {
  it('has every page in its navigation', () => {
    const [, navigation = ''] =
      /<aside class="VPSidebar"(.*?)<\/aside>/s.exec(read('manual/index.html')) ?? [];
    const pages = MANUAL.map(path => path.slice('docs/'.length, -'.md'.length));
    assert.deepEqual(
      pages.filter(page => !navigation.includes(`/manual/${page}.html`)),
      ['README'],
    );
  });

  it('names the pages of the reference as applications import the entries', () => {
    const { exports } = JSON.parse(read('../package.json')) as { exports: object };
    const entries = Object.keys(exports).filter(name => name !== './package.json');
    const pages = entries.map(name => `tabring${name.slice(1).replaceAll('/', '.')}.html`);
    const expected = ['index.html', 'for-layers.html', ...pages];
    assert.deepEqual(readdirSync(join(SITE, 'api')).sort(), expected.sort());
  });

  it('says on the page of each entry whether it is main, advanced or for tools', () => {
    const marksOf = (name: string): string[] =>
      valuesOf(
        read(`manual/api/${name}`),
        /<strong>(Main entry|Advanced entry|Entry for tools)\./g,
      );
    const entries = readdirSync(join(SITE, 'api')).filter(name => name.startsWith('tabring'));

    assert.deepEqual(
      entries.filter(name => marksOf(name).length !== 1),
      [],
    );
    assert.deepEqual(marksOf('tabring.collections.html'), ['Main entry']);
    assert.deepEqual(marksOf('tabring.queues.html'), ['Advanced entry']);
    assert.deepEqual(marksOf('tabring.testing.html'), ['Entry for tools']);
  });

  it('describes what only layers use on a page of its own', () => {
    const pagesWith = (id: string): string[] =>
      ['tabring', 'for-layers'].filter(name =>
        read(`manual/api/${name}.html`).includes(` id="${id}"`),
      );

    assert.deepEqual(pagesWith('enableoffline'), ['for-layers']);
    assert.deepEqual(pagesWith('interceptor'), ['for-layers']);
    assert.deepEqual(pagesWith('detachvault'), ['tabring']);
  });

  it('has no broken link', () => {
    const names = readdirSync(SITE, { recursive: true, encoding: 'utf8' });
    const pages = names.filter(name => name.endsWith('.html')).map(name => `/manual/${name}`);
    const ids = new Map(pages.map(page => [page, new Set(valuesOf(read(page), / id="([^"]+)"/g))]));
    const broken = pages.flatMap(page =>
      valuesOf(read(page), /<\w[^<>]* (?:href|src)="(?!https?:|data:)([^"]+)"/g)
        .filter(target => {
          const { pathname, hash } = new URL(target, `http://site${page}`);
          const path = pathname.replace(/\/$/, '/index.html');
          if (hash === '') return !existsSync(join(DIST, path));
          return !ids.get(path)?.has(decodeURIComponent(hash.slice(1)));
        })
        .map(target => `${page}: ${target}`),
    );
    assert.deepEqual(broken, []);
  });

  it('finds a term in the reference, passes axe-core, and contacts no other host', async () => {
    const server = await serveFolder(DIST, '127.0.0.1');
    const browser = await TabBrowser.launch(server.url, BROWSER_DEFAULTS);
    try {
      const requests: string[] = [];
      browser.context.on('request', request => void requests.push(request.url()));
      const { page } = await browser.openTab('/manual/');
      await page.setViewportSize(LAPTOP);
      await page.waitForFunction(() => '__vue_app__' in document.querySelector('#app')!);
      await assertAccessible(page, 'the index');
      await page.getByRole('link', { name: 'Tutorial' }).first().click();
      await page.locator('main pre').first().waitFor();
      await assertAccessible(page, 'the tutorial');
      await page.getByRole('button', { name: 'Search' }).click();
      await page.getByRole('searchbox').fill('DescribeAction');
      await page
        .locator('a.result[href*="/api/"][href$="ring-outbox.html#describeaction"]')
        .click();
      await page.getByRole('heading', { name: /^DescribeAction/ }).waitFor();
      assert.match(await page.locator('main').innerText(), /Describes an action to the user/);
      await assertAccessible(page, 'the reference');
      for (const name of ['benchmarks.html', '404.html']) {
        await page.goto(new URL(`/manual/${name}`, server.url).href);
        await page.waitForFunction(() => '__vue_app__' in document.querySelector('#app')!);
        await assertAccessible(page, name);
      }
      assert.deepEqual(
        requests.filter(url => !url.startsWith(server.url)),
        [],
      );
    } finally {
      await browser.close();
      await server.close();
    }
  });
});
