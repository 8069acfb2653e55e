import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { violationsOf } from '../accessible.ts';
import { Lab } from '../harness.ts';
import type {} from '../pages/host-site.ts';

/*
 * Goal: the elements fit into a site, in its colours and its language. Method: one page of 375 px with long replaced texts
 * changes its theme and its `lang` while the elements stay in place.
 */

const DARK = 'background: #111827; color: #f3f4f6';
const LIGHT = 'background: #fffaf0; color: #333';

const SITES = [
  { name: 'dark', lang: 'ru', dir: 'ltr', style: DARK },
  { name: 'dark with color-scheme', lang: 'ru', dir: 'ltr', style: `${DARK}; color-scheme: dark` },
  // The user prefers a dark scheme, but the site's colours are fixed.
  { name: 'light', lang: 'ru-RU', dir: 'ltr', style: `${LIGHT}; color-scheme: light dark` },
  { name: 'right-to-left', lang: 'ar', dir: 'rtl', style: LIGHT },
];

/** In the page: all that the elements for end users show or say to a screen reader. */
function shownText(): string {
  const roots = Array.from(document.querySelectorAll('#for-users > *'), host => host.shadowRoot!);
  const labels = roots
    .flatMap(root => [...root.querySelectorAll('*')])
    .flatMap(part => ['aria-label', 'placeholder', 'title'].map(name => part.getAttribute(name)));
  return [...roots.map(root => root.textContent), ...labels].join(' ');
}

describe('the elements in another site', () => {
  let lab: Lab;
  let page: Page;

  before(async () => {
    lab = await Lab.start();
    ({ page } = await (await lab.launch()).openTab('/test/system/tabs/pages/host-site.html'));
    await page.setViewportSize({ width: 375, height: 740 });
    await page.emulateMedia({ colorScheme: 'dark', reducedMotion: 'reduce' });
    await page.evaluate(() => window.hostSite);
    await page.locator('ring-invitation [part=button]').press('Enter');
    await page.locator('ring-invitation [part=notice]').waitFor();
    await page.locator('ring-people [part=invite] button').press('Enter');
    await page.locator('ring-people [part=link]').waitFor();
    await page.locator('ring-people [aria-expanded]').first().press('Enter');
    for (const summary of await page.locator('#for-users summary').all()) {
      await summary.press('Enter');
    }
    const parts = ['error', 'continue-for-good', 'conflict', 'problem', 'pending', 'rejected'];
    for (const part of parts) await page.locator(`[part=${part}]`).first().waitFor();
  });
  after(() => lab.close());

  for (const site of SITES) {
    it(`are legible, fit a phone and show no English: ${site.name}`, async () => {
      await page.evaluate(({ lang, dir, style }) => {
        Object.assign(document.documentElement, { lang, dir });
        document.documentElement.style.fontSize = '62.5%';
        document.body.style.cssText = `font: 16px serif; ${style}`;
      }, site);
      const text = await page.evaluate(shownText);
      assert.deepEqual(text.match(/[a-z]+/gi), null);
      assert.equal(/\p{Script=Arabic}/u.test(text), site.lang === 'ar');
      assert.deepEqual(await violationsOf(page), []);
      const { overflowing, looks } = await page.evaluate(() => {
        const hosts = [...document.querySelectorAll('#for-users > *')];
        const parts = hosts.flatMap(host => [...host.shadowRoot!.querySelectorAll('*')]);
        const outside = parts.filter(part => {
          const { left, right } = part.getBoundingClientRect();
          return left < 0 || right > innerWidth;
        });
        const scrolling = [document.documentElement, ...hosts].filter(
          each => each.scrollWidth > each.clientWidth,
        );
        const own = [document.body, document.querySelector('tab-ring > p')!, ...hosts];
        return {
          overflowing: [...outside, ...scrolling].map(each => each.outerHTML.slice(0, 80)),
          looks: own.map(each => {
            const { color, fontFamily, fontSize, colorScheme } = getComputedStyle(each);
            return `${color} ${fontFamily} ${fontSize} ${colorScheme}`;
          }),
        };
      });
      assert.deepEqual(overflowing, []);
      assert.deepEqual([...new Set(looks)], [looks[0]]);
    });
  }
});
