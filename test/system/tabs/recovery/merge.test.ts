import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { withBrowser, type Tab } from '../harness.ts';
import {
  get,
  idsOf,
  openJoined,
  put,
  untilCells,
  untilJoined,
  untilPerfect,
  untilRing,
} from '../rings.ts';
import type {} from '../pages/cut.ts';
import { long } from '../../../support/scale.ts';

const PAGE = '/test/system/tabs/pages/cut.html?localLinks=never';

declare global {
  interface Window {
    heard: Promise<void>;
  }
}

/** Ends every link between the two groups, and lets none of them be made again. */
async function cut(here: readonly Tab[], there: readonly Tab[]): Promise<void> {
  const [hereIds, thereIds] = await Promise.all([idsOf(here), idsOf(there)]);
  await Promise.all([
    ...here.map(tab => tab.evaluate(ids => void (window.cutOff = ids), thereIds)),
    ...there.map(tab => tab.evaluate(ids => void (window.cutOff = ids), hereIds)),
  ]);
}

/** A pair that has no link yet when it is cut off is no group: each of them is alone. */
async function untilLinked(pair: readonly Tab[]): Promise<void> {
  const ids = await idsOf(pair);
  const isLinked = (all: readonly string[]): boolean => {
    const { self, links = [] } = window.ring?.snapshot() ?? {};
    const open = links.filter(({ state }) => state === 'open').map(({ peer }) => peer);
    const there = new Set([self?.peer, ...open].map(String));
    return all.every(id => there.has(id));
  };
  await Promise.all(pair.map(tab => tab.waitFor(isLinked, { arg: ids })));
}

async function heal(tabs: readonly Tab[]): Promise<void> {
  await Promise.all(tabs.map(tab => tab.evaluate(() => void (window.cutOff = []))));
}

const KEYS = Array.from({ length: 24 }, (_, i) => `key ${i}`);

/** Two groups of equal size, each of which owns a majority of the replicas of as many keys as possible. */
async function withMajorities(tabs: readonly Tab[]): Promise<[Tab[], Tab[]]> {
  const ids = await idsOf(tabs);
  // The ring is perfect before the cells have reached their places.
  await Promise.all(tabs.map(tab => untilCells(tab, 4_096 / tabs.length)));
  const owners = await tabs[0]!.evaluate(async keys => {
    const replicas = await Promise.all(keys.map(key => window.ring!.replicas(key)));
    return replicas.map(all => all.map(({ owner }) => String(owner?.peer)));
  }, KEYS);
  const groupOf = (mask: number): Tab[] => tabs.filter((_, i) => (mask >> i) & 1);
  const keyCount = (mask: number): number =>
    owners.filter(all => all.filter(id => (mask >> ids.indexOf(id)) & 1).length > 2).length;
  const fewer = (mask: number): number => Math.min(keyCount(mask), keyCount(~mask));
  const [best = 0] = Array.from({ length: 2 ** tabs.length }, (_, mask) => mask)
    .filter(mask => groupOf(mask).length === tabs.length / 2)
    .sort((a, b) => fewer(b) - fewer(a));
  return [groupOf(best), groupOf(~best)];
}

/** Writes all keys at once: what became of each. */
async function putAll(tab: Tab, value: string): Promise<string[]> {
  return tab.evaluate(
    ([keys, written]) =>
      Promise.all(
        keys.map(key =>
          window.ring!.put(key, written, { timeoutMs: 3_000 }).then(
            () => 'done',
            (error: unknown) => (error instanceof window.TabringError ? error.code : String(error)),
          ),
        ),
      ),
    [KEYS, value] as const,
  );
}

function memberCount(tab: Tab): Promise<number> {
  return tab.evaluate(async () => (await window.ring!.survey()).length);
}

/** Everybody hears what one of the group says, and the survey goes round the group only. */
async function worksAsRing(group: readonly Tab[]): Promise<void> {
  const [first] = group;
  assert.equal(await memberCount(first!), group.length);
  const ids = await idsOf(group);
  for (const [i, tab] of group.entries()) {
    await tab.evaluate(() => {
      window.heard = new Promise(resolve => window.ring!.on('message', () => resolve()));
    });
    await first!.evaluate(to => window.ring!.send(to as never, 'are you there'), ids[i]!);
    await tab.evaluate(() => window.heard);
  }
}

describe('two groups of real tabs that are cut off from each other', () => {
  // test/core/scenario/merge.sim.test.ts has the rings, and test/simulation/register-workload.sim.test.ts the writes.
  long(it)('work on as a ring each, and find each other and merge when the cut is over', () =>
    withBrowser({}, async browser => {
      // Spread placement gives each group the majority of some keys. The tabs join one after the other, so that each
      // halves the widest range. With four replicas that gives each of the eight the same number of cells.
      const tabs: Tab[] = [];
      while (tabs.length < 8) {
        tabs.push(await openJoined(browser, `${PAGE}&placement=spread&replicationDegree=4`));
        await untilPerfect(tabs);
      }
      await untilPerfect(tabs);
      await put(tabs[0]!, 'before', 'the cut');

      const [here, there] = await withMajorities(tabs);
      await cut(here, there);
      await Promise.all([untilRing(here, false), untilRing(there, false)]);
      await Promise.all([worksAsRing(here), worksAsRing(there)]);
      // A group can write what it holds a majority of, and nobody what is halved.
      const [byHere, byThere] = await Promise.all([
        putAll(here[1]!, 'here'),
        putAll(there[1]!, 'there'),
      ]);
      for (const codes of [byHere, byThere]) {
        const others = codes.filter(code => !/^(done|no-majority|outcome-unknown)$/.test(code));
        assert.deepEqual(others, []);
        assert.ok(codes.includes('done'), 'each group can write some keys');
      }
      const isTwice = KEYS.filter((_, i) => byHere[i] === 'done' && byThere[i] === 'done');
      assert.deepEqual(isTwice, [], 'confirmed to both groups');

      await heal(tabs);
      await untilPerfect(tabs);
      assert.equal(await memberCount(tabs[0]!), 8);
      for (const [i, key] of KEYS.entries()) {
        const [one, other] = [byHere[i], byThere[i]];
        const value = await get(tabs[i % 8]!, key);
        // Of an unknown outcome either may have come of it.
        if (one === 'done' && other === 'no-majority') assert.equal(value, 'here', key);
        if (other === 'done' && one === 'no-majority') assert.equal(value, 'there', key);
        if (one === 'no-majority' && other === 'no-majority') assert.equal(value, undefined, key);
      }
      assert.equal(await get(tabs[0]!, 'before'), 'the cut');
      await put(tabs[7]!, 'after', 'the cut');
      for (const tab of tabs) assert.equal(await get(tab, 'after'), 'the cut');
    }),
  );

  long(it)('stay apart if they are to, until one of them is asked to merge', () =>
    withBrowser({}, async browser => {
      const tabs = await browser.openTabs(4, `${PAGE}&merge=by-hand`);
      await Promise.all(tabs.map(untilJoined));
      await untilPerfect(tabs);
      const [here, there] = [tabs.slice(0, 2), tabs.slice(2)];
      await Promise.all([untilLinked(here), untilLinked(there)]);
      await cut(here, there);
      await Promise.all([untilRing(here, false), untilRing(there, false)]);
      await heal(tabs);
      await sleep(5_000); // Others have met by then.
      await Promise.all([untilRing(here, false, 0), untilRing(there, false, 0)]);

      const ref = await there[0]!.evaluate(() => window.ring!.snapshot().self!);
      await here[0]!.evaluate(to => window.ring!.merge(to), ref);
      await untilPerfect(tabs);
    }),
  );
});
