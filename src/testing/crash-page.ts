import type { Page } from 'playwright-core';
import { within } from './waiting.ts';

const CRASH_TIMEOUT_MS = 10_000;

/**
 * Ends the renderer process of a page of Chromium, as a crash does: no event reaches the page. Other pages of that
 * process end with it. The caller closes the page afterwards.
 */
export async function crashPage(page: Page, name: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const crashed = new Promise(resolve => page.once('crash', resolve));
  session.send('Page.crash').catch(() => {}); // The renderer ends before it can answer.
  await within(`${name}: the crash of its renderer`, CRASH_TIMEOUT_MS, crashed);
}
