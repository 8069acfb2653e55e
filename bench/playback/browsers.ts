import type { FilesOptions } from '../../src/services/files/index.ts';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import type {} from './page.ts';

/** Opens a page with `playback` in a new context, which shares nothing with the others, and opens its files. */
export async function openBrowser(
  lab: Lab,
  browser: TabBrowser,
  page: string,
  options: FilesOptions = {},
): Promise<Tab> {
  const tab = await browser.openTab(page, await browser.newContext());
  await openFilesIn(lab, tab, options);
  return tab;
}

export function openFilesIn(lab: Lab, tab: Tab, options: FilesOptions = {}): Promise<void> {
  const given = { signaling: lab.signaling.url, options };
  return tab.evaluate(({ signaling, options }) => window.playback.open(signaling, options), given);
}

/** Waits until the tabs are one ring, and each has learned its replicas. */
export async function untilSettled(tabs: readonly Tab[]): Promise<void> {
  const isSettled = async (count: number): Promise<boolean> => {
    const { ring } = window.servedFiles;
    return ring.snapshot().replicas.learningCells === 0 && (await ring.survey()).length === count;
  };
  for (const tab of tabs) await tab.waitFor(isSettled, { arg: tabs.length, timeoutMs: 60_000 });
}
