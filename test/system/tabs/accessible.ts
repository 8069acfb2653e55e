import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import type * as Axe from 'axe-core';
import type { Page } from 'playwright-core';

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js');
export const LAPTOP = { width: 1280, height: 720 };
const PHONE = { width: 360, height: 740 };

/** Runs axe-core with all its default rules: light on a laptop, dark on a phone, where nothing may scroll sideways. */
export async function assertAccessible(page: Page, state: string): Promise<void> {
  for (const [colorScheme, size] of [
    ['dark', PHONE],
    ['light', LAPTOP],
  ] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize(size);
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    // The manual follows the colour scheme by a script, which must not change colours while axe-core reads them.
    await page.waitForFunction(
      isDark =>
        !document.querySelector('.VPNav') || document.documentElement.matches('.dark') === isDark,
      colorScheme === 'dark',
    );
    assert.deepEqual(await violationsOf(page), [], `${state}, ${colorScheme}`);
  }
}

/** What axe-core finds in the page as it is, with all its default rules. */
export async function violationsOf(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => 'axe' in window))) await page.addScriptTag({ path: AXE });
  return page.evaluate(async () => {
    const { axe } = window as unknown as { axe: typeof Axe };
    const found = await axe.run({ resultTypes: ['violations'] });
    return found.violations.flatMap(({ id, nodes }) =>
      nodes.map(({ target, failureSummary }) => `${id} at ${String(target)}: ${failureSummary}`),
    );
  });
}
