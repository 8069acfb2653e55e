import type { Page } from 'playwright-core';

/** Stops the scripts of a page of Chromium without an event. Resolves to a function that lets them run again. */
export async function stopPage(page: Page): Promise<() => Promise<void>> {
  const session = await page.context().newCDPSession(page);
  await session.send('Debugger.enable');
  await session.send('Debugger.pause');
  return async () => {
    if (!page.isClosed()) await session.detach();
  };
}
