import type { BrowserContext } from 'playwright-core';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { withBuilt } from '../lab.ts';
import type { Content } from './page.ts';

const SWARM_PAGE = 'bench/files/page.html';

export const MIB = 2 ** 20;

/** Builds the page of files, and any further ones, into a folder that is removed after the work. */
export function withPages<T>(
  further: readonly string[],
  work: (folder: string) => Promise<T>,
): Promise<T> {
  return withBuilt([SWARM_PAGE, ...further], work);
}

export async function openSwarm(
  lab: Lab,
  browser: TabBrowser,
  context?: BrowserContext,
): Promise<Tab> {
  const query = new URLSearchParams({ signaling: lab.signaling.url });
  const tab = await browser.openTab(`/${SWARM_PAGE}?${query}`, context);
  await tab.waitFor(() => 'swarm' in window, { timeoutMs: 60_000 });
  return tab;
}

/** Waits until the replicas have stopped moving, so that they do not compete with the pieces. */
export async function untilSettled(tabs: readonly Tab[]): Promise<void> {
  const isSettled = (): boolean => {
    const { activeCells, learningCells, frozenCells } = window.swarm.ring.snapshot().replicas;
    return activeCells > 0 && learningCells + frozenCells === 0;
  };
  for (const tab of [...tabs, ...tabs]) await tab.waitFor(isSettled, { timeoutMs: 60_000 });
}

export function addTo(tab: Tab, content: Content): Promise<string> {
  return tab.evaluate(given => window.swarm.add(given), content);
}

export async function hasContent(tab: Tab, id: string, content: Content): Promise<boolean> {
  const begin = (given: readonly [string, Content]): void => {
    window.outcome = undefined;
    void window.swarm
      .hasContent(...given)
      .then(String, String)
      .then(outcome => (window.outcome = outcome));
  };
  await tab.evaluate(begin, [id, content] as const);
  await tab.waitFor(() => window.outcome !== undefined, {
    timeoutMs: 60_000 + content.size / 1_000,
  });
  const outcome = await tab.evaluate(() => window.outcome);
  if (outcome !== 'true' && outcome !== 'false') throw new Error(outcome);
  return outcome === 'true';
}

/**
 * Kills a reader's tab when half of a file is on its disk, and reads the file in a new tab of its browser. Resolves to
 * that tab, and to the share of the file that the seed has sent twice.
 */
export async function killHalfWay(
  { seed, reader, reopen }: { seed: Tab; reader: Tab; reopen: () => Promise<Tab> },
  content: Content,
): Promise<{ readonly next: Tab; readonly id: string; readonly twiceRatio: number }> {
  const sentBytes = (): Promise<number> =>
    seed.evaluate(() => window.swarm.files.metrics().bytesOut);
  const [id, before] = [await addTo(seed, content), await sentBytes()];
  await reader.evaluate(file => void window.swarm.files.prefetch(file), id);
  const half = { arg: { id, bytes: content.size / 2 }, timeoutMs: 120_000 };
  await reader.waitFor(wanted => window.swarm.storedBytes(wanted.id) >= wanted.bytes, half);
  await reader.kill();
  const next = await reopen();
  if (await next.evaluate(file => window.swarm.files.has(file), id)) {
    throw new Error('the tab was killed only after its transfer');
  }
  await next.evaluate(file => window.swarm.files.prefetch(file), id);
  return { next, id, twiceRatio: ((await sentBytes()) - before) / content.size - 1 };
}
