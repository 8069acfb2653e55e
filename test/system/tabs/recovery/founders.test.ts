import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { long } from '../../../support/scale.ts';
import type { BrowserContext } from 'playwright-core';
import { withBrowser, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import { idsOf, put, untilJoined, untilPerfect, withServer } from '../rings.ts';
import type {} from '../pages/founders.ts';

/**
 * Goal: networks of one name that were founded apart become one, with what both held. (Which one stays
 * depends on how many tabs are back when they meet.)
 * Method: two browsers of two tabs each, kept apart until each has a network of its own with values
 * in it; then they can hear of each other.
 */

/** Closing, merging and putting back 1,024 slots, and two restarts, on a busy machine. */
const ONE_MS = 90_000;

/** How both values of a key come out, in any order: the handler of the page keeps them. */
const BOTH = ['of the older', 'of the younger'];

function foundersPath(options: Readonly<Record<string, string>> = {}): string {
  return `/test/system/tabs/pages/founders.html?${new URLSearchParams(options)}`;
}

async function openFounders(
  browser: TabBrowser,
  options: Readonly<Record<string, string>>,
  context: BrowserContext,
): Promise<Tab[]> {
  const tabs = await browser.openTabs(2, foundersPath(options), context);
  await Promise.all(tabs.map(untilJoined));
  await untilPerfect(tabs);
  return tabs;
}

/** Values in each of the two networks: of a key that only it has, and of one that both have. */
async function fill(older: readonly Tab[], younger: readonly Tab[]): Promise<void> {
  for (const [tab, name] of [
    [older[0]!, 'older'],
    [younger[0]!, 'younger'],
  ] as const) {
    for (let i = 0; i < 10; i++) await put(tab, `${name} ${i}`, `${name}: ${i}`);
    await put(tab, 'both', `of the ${name}`);
    await tab.evaluate(by => {
      const rows = Array.from({ length: 30 }, (_, i) => ({
        id: `${by} ${i}`,
        by,
        title: i === 0 ? 'both' : `${by} ${i}`,
      }));
      return window.notes?.insertAll(rows);
    }, name);
  }
  for (const [tabs, other] of [
    [older, 'younger'],
    [younger, 'older'],
  ] as const) {
    for (const tab of tabs) {
      const value = await tab.evaluate(key => window.ring?.get(key), `${other} 0`);
      assert.equal(value, undefined, 'the two are not apart');
    }
  }
}

/** Waits until every tab finds all of them on its ring. */
async function untilOne(tabs: readonly Tab[]): Promise<void> {
  const ids = (await idsOf(tabs)).sort();
  const found = async (wanted: readonly string[]): Promise<boolean> => {
    const members = await window.ring?.survey();
    const seen = members?.map(({ ref }) => String(ref.peer)).sort();
    return seen?.join() === wanted.join();
  };
  await Promise.all(
    tabs.map(tab =>
      tab.waitFor(found, {
        arg: ids,
        timeoutMs: ONE_MS,
        what: `${tab.name} finds all ${tabs.length} tabs on its ring`,
        state: () => window.ring?.snapshot(),
      }),
    ),
  );
  await untilPerfect(tabs);
}

/** Whatever tab is asked, it has the values of both; and one tab told of those that differed. */
async function checkBoth(older: readonly Tab[], younger: readonly Tab[]): Promise<void> {
  for (const tab of [...older, ...younger]) {
    const wrong = await tab.evaluate(async both => {
      const found: string[] = [];
      for (const name of ['older', 'younger']) {
        for (let i = 0; i < 10; i++) {
          const value = await window.ring?.get(`${name} ${i}`);
          if (value !== `${name}: ${i}`) found.push(`${name} ${i}: ${String(value)}`);
        }
      }
      const value = (await window.ring?.get('both')) as string[];
      if (String(value.toSorted()) !== String(both)) found.push(`both: ${value.join()}`);
      return found;
    }, BOTH);
    assert.deepEqual(wrong, [], tab.name);
  }
  const all = [...older, ...younger];
  const told = await Promise.all(all.map(tab => tab.evaluate(() => window.conflicts)));
  // The schema of the collection differs, too: its rows are all there whatever becomes of that.
  const [conflict, ...others] = told.flat().filter(({ key }) => key === 'both');
  assert.deepEqual(others, []);
  assert.deepEqual([String(conflict?.mine), String(conflict?.theirs)].toSorted(), BOTH);
}

/** Each tab has the rows of both once it is ready, by their index, too; and hears of the title that both have given. */
async function checkCollection(tabs: readonly Tab[]): Promise<void> {
  for (const tab of tabs) {
    const found = await tab.evaluate(async () => {
      await window.notes?.ready();
      const counts = ['older', 'younger'].map(by => window.notes?.where({ by }).count());
      return String(await Promise.all([...counts, window.notes?.where({}).count()]));
    });
    assert.equal(found, '30,30,60');
    await tab.waitFor(() => window.rowConflicts.length > 0, {
      timeoutMs: ONE_MS,
      what: `${tab.name} hears of the row that has lost its title`,
    });
    const told = await tab.evaluate(() =>
      window.rowConflicts.map(({ collection, field, row }) => [collection, field, row.title]),
    );
    assert.deepEqual(told, [['notes', 'title', 'both']]);
  }
}

/** Keeps a browser's tabs, those opened from now on, from the signaling server while it is on. */
async function serverSwitch(lab: Lab, context: BrowserContext): Promise<{ isCut: boolean }> {
  const line = { isCut: false };
  const { host } = new URL(lab.signaling.url);
  await context.routeWebSocket(
    url => url.host === host,
    async socket => {
      if (line.isCut) await socket.close();
      else socket.connectToServer();
    },
  );
  await context.route(
    url => url.host === host,
    route => (line.isCut ? route.abort('connectionfailed') : route.continue()),
  );
  return line;
}

describe('two networks of one name', () => {
  long(it)(
    'that two browsers founded without a server become one when both are opened with one',
    () =>
      withBrowser({ signaling: true }, async (browser, lab) => {
        const [here, there] = [await browser.newContext(), await browser.newContext()];
        const older = await openFounders(browser, {}, here);
        const younger = await openFounders(browser, {}, there);
        const tabs = [...older, ...younger];
        await fill(older, younger);
        const ids = await idsOf(tabs);
        const path = new URL(foundersPath(withServer(lab)), lab.url).href;
        await Promise.all(tabs.map(tab => tab.page.goto(path)));
        await Promise.all(tabs.map(untilJoined));
        await untilOne(tabs);
        assert.deepEqual(
          (await idsOf(tabs)).sort(),
          ids.sort(),
          'they are the peers that they were',
        );
        await checkBoth(older, younger);
        await checkCollection(tabs);
      }),
  );

  long(it)('become one when the server that forgot the first of them hears of it again', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const [here, there] = [await browser.newContext(), await browser.newContext()];
      const line = await serverSwitch(lab, here);
      const older = await openFounders(browser, withServer(lab), here);
      line.isCut = true;
      await lab.stopSignaling();
      await lab.startSignaling();
      const younger = await openFounders(browser, withServer(lab), there);
      await fill(older, younger);
      const tabs = [...older, ...younger];
      const ids = await idsOf(tabs);
      line.isCut = false;
      await untilOne(tabs);
      assert.deepEqual(await idsOf(tabs), ids, 'nobody is another peer for it');
      await checkBoth(older, younger);
      await checkCollection(tabs);
    }),
  );
});
