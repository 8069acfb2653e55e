import type { BrowserContext } from 'playwright-core';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import type { PeerId } from '../../../src/index.ts';
import {
  withBrowser,
  type BrowserOptions,
  type Lab,
  type Tab,
  type TabBrowser,
} from './harness.ts';
import type {} from './pages/ring.ts';

type Query = Readonly<Record<string, string>>;

/** For tests in which several tabs of one browser must own cells. By default, one of them holds all. */
export const SPREAD = { placement: 'spread' } as const;

/** Where a ring page is, with its options. */
export function ringPath(options: Query = {}): string {
  return `/test/system/tabs/pages/ring.html?${new URLSearchParams(options)}`;
}

/** Options of a page that uses the lab's signaling server. */
export function withServer(lab: Lab): { signaling: string } {
  return { signaling: lab.signaling.url };
}

/** Opens tabs at once, and waits until each of them is on a ring. */
export async function openRing(
  browser: TabBrowser,
  count: number,
  options: Query = {},
  context?: BrowserContext,
): Promise<Tab[]> {
  const tabs = await browser.openTabs(count, ringPath(options), context);
  await Promise.all(tabs.map(tab => untilJoined(tab)));
  return tabs;
}

/** Opens a tab of the ring page, and waits until it is on a ring. */
export function openPeer(browser: TabBrowser, options: Query = {}, context?: BrowserContext) {
  return openJoined(browser, ringPath(options), context);
}

export async function openJoined(browser: TabBrowser, path: string, context?: BrowserContext) {
  const tab = await browser.openTab(path, context);
  await untilJoined(tab);
  return tab;
}

/** Runs a test with a perfect ring of tabs in one new browser. The first tab is the holder. */
export function withRing(
  count: number,
  options: BrowserOptions,
  test: (tabs: Tab[], browser: TabBrowser, lab: Lab) => Promise<void>,
): Promise<void> {
  return withBrowser(options, async (browser, lab) => {
    const tabs = await openRing(browser, count);
    await untilPerfect(tabs);
    await test(await holderFirst(tabs), browser, lab);
  });
}

/** Any of the tabs that open together may be elected. A test that disturbs the first one must hit the data. */
export async function holderFirst(tabs: readonly Tab[]): Promise<Tab[]> {
  const holder = await tabs[0]!.waitFor(() => window.ring?.snapshot().holder);
  const index = (await idsOf(tabs)).indexOf(String(holder));
  return [...tabs.slice(index), ...tabs.slice(0, index)];
}

export async function untilJoined(tab: Tab): Promise<void> {
  await tab.waitFor(() => window.ring?.status === 'joined' || window.ring?.status === 'alone', {
    what: `${tab.name} is on a ring`,
    timeoutMs: 30_000,
    state: () => ({ error: window.joinError, status: window.ring?.status }),
  });
}

/** Waits until the tabs, the holders that they have adopted, and no other peers form one perfect ring with every cell active. */
export function untilPerfect(tabs: readonly Tab[], timeoutMs = 30_000): Promise<void> {
  return untilRing(tabs, true, timeoutMs);
}

/** `isServing`: with every cell active, which takes a majority of all groups, and the holder of each browser. */
export async function untilRing(
  tabs: readonly Tab[],
  isServing: boolean,
  timeoutMs = 30_000,
): Promise<void> {
  const what = `the ${tabs.length} tabs form one perfect ring`;
  const read = (): Promise<Place[]> => Promise.all(tabs.map(placeOf));
  const places = await untilTrue(read, all => isRing(all, isServing), timeoutMs);
  if (!isRing(places, isServing)) {
    throw new Error(`${what}: timed out after ${timeoutMs} ms with ${JSON.stringify(places)}`);
  }
}

type Place = Awaited<ReturnType<typeof placeOf>>;

function placeOf(tab: Tab) {
  return tab.evaluate(() => {
    if (!window.ring) return null;
    const { self, pred, succ, isPredSuspected, branches, holder, hosted, replicas } =
      window.ring.snapshot();
    return { self, pred, succ, isPredSuspected, branches, holder, hosted, replicas };
  });
}

function isRing(places: readonly Place[], isServing: boolean): boolean {
  const ids = places
    .flatMap(place => [
      { id: place?.self?.peer, position: place?.self?.position },
      ...(place?.hosted.filter(({ isHolder }) => isHolder) ?? []),
    ])
    .sort((a, b) => (a.position ?? 0) - (b.position ?? 0))
    .map(({ id }) => id);
  return places.every(place => {
    if (!place?.self || !place.pred || !place.succ) return false;
    const index = ids.indexOf(place.self.peer);
    const hasHolder = !place.holder || ids.includes(place.holder);
    return (
      place.succ.peer === ids[(index + 1) % ids.length] &&
      place.pred.peer === ids.at(index - 1) &&
      !place.isPredSuspected &&
      place.branches.length === 0 &&
      (!isServing || (hasHolder && place.replicas.learningCells === 0))
    );
  });
}

/** Waits until the tab owns this share of all cells. Their number depends on the founder's release and options. */
export async function untilShare(tab: Tab, share: number): Promise<void> {
  const degreeOf = (): number => window.ring?.snapshot().replicas.degree ?? 0;
  await tab.waitFor(degreeOf, { what: `${tab.name} has joined` });
  await untilCells(tab, share * (await tab.evaluate(degreeOf)) * 1_024);
}

/** Waits until the tab owns this many cells, all of them active. */
export async function untilCells(tab: Tab, count: number): Promise<void> {
  await tab.waitFor(
    wanted => {
      const { activeCells, learningCells, frozenCells } = window.ring!.snapshot().replicas;
      return activeCells === wanted && learningCells + frozenCells === 0;
    },
    {
      arg: count,
      what: `${tab.name} owns ${count} cells`,
      timeoutMs: 30_000,
      state: () => window.ring?.snapshot().replicas,
    },
  );
}

export function put(tab: Tab, key: string, value: string): Promise<void> {
  return tab.evaluate(([k, v]) => window.ring?.put(k, v), [key, value] as const) as Promise<void>;
}

export function get(tab: Tab, key: string): Promise<unknown> {
  return tab.evaluate(k => window.ring?.get(k), key);
}

export function idOf(tab: Tab): Promise<PeerId> {
  return tab.evaluate(() => window.ring!.id);
}

export function idsOf(tabs: readonly Tab[]): Promise<string[]> {
  return Promise.all(tabs.map(idOf));
}

/** The bytes of the file that the tab exports. */
export function exportOf(tab: Tab): Promise<number[]> {
  return tab.evaluate(async () => [
    ...new Uint8Array(await (await window.ring!.export()).arrayBuffer()),
  ]);
}

/** Which run of which peer a tab is. */
export type Run = { readonly id: string; readonly incarnation: number };

export function runOf(tab: Tab): Promise<Run> {
  return tab.evaluate(() => {
    const self = window.ring?.snapshot().self;
    if (!self) throw new Error('it has no place');
    return { id: self.peer, incarnation: self.incarnation };
  });
}

/** Sets how many bytes all tabs of the browser may store together; no number: as many as they want. */
type SetQuota = (quotaSize?: number) => Promise<void>;

/**
 * Of a browser without tabs yet: an open database notices a lower limit only half a minute later. The
 * limit is lifted by itself when the session that has set it ends, and that with its page.
 */
export async function quotaOf(lab: Lab, browser: TabBrowser): Promise<SetQuota> {
  const { page } = await browser.openTab('/test/system/tabs/pages/plain.html');
  const session = await browser.context.newCDPSession(page);
  const { origin } = new URL(lab.url);
  return async quotaSize => {
    const limit = quotaSize === undefined ? {} : { quotaSize };
    await session.send('Storage.overrideQuotaForOrigin', { origin, ...limit });
  };
}

/** Stores random bytes. Resolves to the code of the error that the call ends with, or `done`. */
export function putCode(tab: Tab, key: string, bytes: number, timeoutMs = 5_000): Promise<string> {
  return tab.evaluate(
    async ([k, length, ms]) => {
      const value = new Uint8Array(length);
      // Random, so that nothing can pack it; in portions, for no more is given at once.
      for (let start = 0; start < length; start += 65_536) {
        crypto.getRandomValues(value.subarray(start, Math.min(start + 65_536, length)));
      }
      try {
        // Others could confirm it yet, so a refusal comes when the time is up.
        await window.ring?.put(k, value, { timeoutMs: ms });
        return 'done';
      } catch (error) {
        return error instanceof window.TabringError ? error.code : String(error);
      }
    },
    [key, bytes, timeoutMs] as const,
  );
}

/** Waits until the page's `<ring-view>` shows this many peers, and their successors. */
export async function untilShown(tab: Tab, peerCount: number): Promise<void> {
  await tab.waitFor(
    count => {
      const root = document.querySelector('ring-view')?.shadowRoot;
      const options = [...(root?.querySelectorAll('[role=option]:not(.unconfirmed)') ?? [])];
      const succ = root?.querySelectorAll('[part=successor]').length ?? 0;
      return options.length === count && (count === 1 || succ > 0);
    },
    {
      arg: peerCount,
      timeoutMs: 30_000,
      what: `${tab.name} shows ${peerCount} peers`,
      state: () => document.querySelector('ring-view')?.shadowRoot?.textContent,
    },
  );
}
