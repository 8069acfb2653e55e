import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { NO_GRACE, withLab, type Tab } from '../harness.ts';
import { ringPath } from '../rings.ts';

declare global {
  interface Window {
    /** The sort keys that the page's observer was told. */
    votes: string[];
    /** Whether the observer gets its changes through the tree. */
    isInCrowd(): boolean;
  }
}

const WATCHER_COUNT = 6;

/** Joins with a threshold at which six observers are a crowd, whose tree has two levels. */
function join(tab: Tab, signaling: string, role: 'member' | 'guest'): Promise<void> {
  return tab.evaluate(
    async options => {
      const config = { replicas: { crowds: { crowdCount: 2, fanCount: 2 } } };
      window.ring = await window.Tabring.join({ network: 'poll', config, ...options });
    },
    { signaling, role },
  );
}

function watch(tab: Tab): Promise<void> {
  return tab.evaluate(() => {
    window.votes = [];
    const observation = window.ring!.partition('votes').observe({}, changes => {
      window.votes.push(...changes.map(({ sortKey }) => sortKey));
    });
    // Collections use this member, which the public type leaves out.
    const { crowd } = observation as unknown as { crowd: { isThere(): boolean } };
    window.isInCrowd = () => crowd.isThere();
  });
}

function vote(tab: Tab, names: readonly string[]): Promise<void> {
  return tab.evaluate(async all => {
    for (const name of all) await window.ring!.partition('votes').put(name, true);
  }, names);
}

async function untilShown(tabs: readonly Tab[], count: number): Promise<void> {
  for (const tab of tabs) {
    await tab.waitFor(wanted => window.votes.length >= wanted, {
      arg: count,
      what: `${tab.name} shows ${count} votes`,
      timeoutMs: 30_000,
      state: () => window.votes,
    });
  }
}

describe('a crowd of observers in real browsers', () => {
  it('ends current although one of them is killed', () =>
    withLab(NO_GRACE, async lab => {
      const browser = await lab.launch();
      const open = async (role: 'member' | 'guest'): Promise<Tab> => {
        const tab = await browser.openTab(ringPath({ wait: '' }), await browser.newContext());
        await tab.waitFor(() => window.Tabring !== undefined);
        await join(tab, lab.signaling.url, role);
        return tab;
      };
      const names = Array.from({ length: 30 }, (_, at) => `vote ${String(at).padStart(2, '0')}`);

      const teacher = await open('member');
      await vote(teacher, names.slice(0, 1));
      const watchers: Tab[] = [];
      while (watchers.length < WATCHER_COUNT) watchers.push(await open('guest'));
      await Promise.all(watchers.map(watch));
      await untilShown(watchers, 1);

      await vote(teacher, names.slice(1, 10));
      await untilShown(watchers, 10);
      for (const tab of watchers) assert.equal(await tab.evaluate(() => window.isInCrowd()), true);

      const [killed, ...others] = watchers as [Tab, ...Tab[]];
      await Promise.all([killed.kill(), vote(teacher, names.slice(10, 20))]);
      await vote(teacher, names.slice(20));
      await untilShown(others, names.length);
      for (const tab of others) {
        assert.deepEqual((await tab.evaluate(() => window.votes)).toSorted(), names);
      }
    }));
});
