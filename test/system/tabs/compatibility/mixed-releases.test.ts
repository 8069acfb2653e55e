import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { sleep } from '../../../support/promises.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import { long, MIXED } from '../../../support/scale.ts';
import { NO_GRACE, type Tab } from '../harness.ts';
import type {} from '../pages/ring.ts';
import {
  get,
  openJoined,
  put,
  ringPath,
  SPREAD,
  untilCells,
  untilJoined,
  untilPerfect,
  withServer,
} from '../rings.ts';

const KINDS = [OLD, ringPath()] as const;

/** An old tab founds the network, so it has 1,024 slots with four replicas each. */
const CELL_COUNT = 4_096;

/** How often a tab is closed or killed, and another one of its kind opened. */
const CHANGE_MS = 2_500;

/**
 * Has the page write keys of its own, count with all others, and watch the count, until it is gone or stopped. What
 * was confirmed is noted where it outlives the page.
 */
async function work(tab: Tab, name: string): Promise<void> {
  await tab.evaluate(own => {
    const ring = window.ring!;
    const note = (what: string): void =>
      localStorage.setItem(what, String(1 + Number(localStorage.getItem(what) ?? 0)));
    let seen = 0;
    ring.observe('count', value => {
      if (Number(value) < seen) note('went back');
      seen = Number(value);
    });
    const run = async (): Promise<void> => {
      for (let i = 0; !localStorage.getItem(`stop ${own}`); i++) {
        const key = `${own}, ${i}`;
        await ring.put(key, key).then(
          () => note(`put ${key}`),
          () => undefined, // Nobody knows whether it is there.
        );
        note(`tried ${own}`);
        const counting = ring.transaction(async transaction => {
          transaction.put('count', 1 + Number((await transaction.get('count')) ?? 0));
        });
        await counting.then(
          () => note(`counted ${own}`),
          () => undefined,
        );
      }
      note(`done ${own}`);
    };
    void run();
  }, name);
}

/** Stops the work of the named tabs, and waits for their last calls. `tab` is any tab of their browser. */
async function stopWork(tab: Tab, names: readonly string[]): Promise<void> {
  await tab.evaluate(all => all.forEach(name => localStorage.setItem(`stop ${name}`, '1')), names);
  await tab.waitFor(all => all.every(name => localStorage.getItem(`done ${name}`) !== null), {
    arg: names,
    what: `${names.join(', ')} have stopped`,
  });
}

/** Compares what two tabs read with what `work` has noted. */
async function assertNothingLost(one: Tab, other: Tab): Promise<void> {
  const notes = await one.evaluate(() => Object.entries(localStorage) as [string, string][]);
  const notedAs = (prefix: string) => notes.filter(([what]) => what.startsWith(prefix));
  const sum = (prefix: string): number =>
    notedAs(prefix).reduce((all, [, n]) => all + Number(n), 0);
  const keys = notedAs('put ').map(([what]) => what.slice(4));
  assert.ok(keys.length > 10, `${keys.length} keys were written`);
  assert.deepEqual(
    await one.evaluate(all => Promise.all(all.map(key => window.ring!.get(key))), keys),
    keys,
  );
  const count = Number(await get(other, 'count'));
  assert.ok(sum('counted ') <= count && count <= sum('tried '), `${count}: ${sum('counted ')}`);
  assert.equal(sum('went back'), 0, 'an observer saw the count go back');
  console.log(`${keys.length} keys and ${count} transactions`);
}

describe('tabs of the last release and of today’s', () => {
  long(it)('are one ring while both come and go, and nothing is lost with the old ones', () =>
    withRelease('20463286', { profile: true }, async browser => {
      let openedCount = 0;
      const open = async (kind: string): Promise<Tab> => {
        const tab = await openJoined(browser, kind);
        await work(tab, `tab ${openedCount++}`);
        return tab;
      };
      const tabs: { kind: string; tab: Tab }[] = [];
      for (let i = 0; i < MIXED.tabCount; i++) {
        for (const kind of KINDS) tabs.push({ kind, tab: await open(kind) });
      }
      await untilPerfect(tabs.map(({ tab }) => tab));
      const endMs = performance.now() + MIXED.busyMs;
      for (let i = 0; performance.now() < endMs; i++) {
        await sleep(CHANGE_MS);
        const { kind, tab } = tabs.shift()!; // The kinds take turns, and so do the ends.
        await (i % 4 < 2 ? tab.close() : tab.kill());
        tabs.push({ kind, tab: await open(kind) });
      }
      const left = tabs.filter(({ kind }) => kind !== OLD).map(({ tab }) => tab);
      await stopWork(
        left[0]!,
        tabs.map((_, i) => `tab ${openedCount - 1 - i}`),
      );
      for (const { kind, tab } of tabs) if (kind === OLD) await tab.close();
      await untilPerfect(left);
      await assertNothingLost(left[0]!, left[1]!);
    }),
  );

  long(it)('link by peerjs and by simple-peer', () =>
    withRelease('20463286', NO_GRACE, async (browser, lab) => {
      const options = { ...withServer(lab), role: 'member' };
      const open = async (path: string) => openJoined(browser, path, await browser.newContext());
      // A newcomer meets two members through the server, and the other owners over the ring.
      for (let i = 0; i < 4; i++) await put(await open(ringPath(options)), 'greeting', `from ${i}`);
      const old = await open(`${OLD}?${new URLSearchParams(options)}`);
      await old.waitFor(
        kinds => kinds.every(kind => window.ring!.snapshot().links.some(one => one.kind === kind)),
        { arg: ['peerjs', 'simple-peer'], state: () => window.ring!.snapshot().links },
      );
      assert.equal(await get(old, 'greeting'), 'from 3');
    }),
  );

  long(it)('move replicas from old tabs to new ones and back, while all of them write', () =>
    withRelease('20463286', { profile: true }, async browser => {
      const tabs = new Map<string, Tab>();
      const untilBalanced = async (): Promise<void> => {
        const all = [...tabs.values()];
        await Promise.all(all.map(tab => untilCells(tab, CELL_COUNT / all.length)));
      };
      const arrive = async (name: string): Promise<void> => {
        // Spread placement makes every tab an owner.
        const tab = await browser.openTab(
          name.startsWith('old') ? `${OLD}?${new URLSearchParams(SPREAD)}` : ringPath(SPREAD),
        );
        tabs.set(name, tab);
        await untilJoined(tab);
        await work(tab, name);
      };
      const leave = async (name: string): Promise<void> => {
        const tab = tabs.get(name)!;
        tabs.delete(name);
        await stopWork(tab, [name]);
        await tab.evaluate(() => window.ring!.leave());
        await tab.close();
      };
      await arrive('old 1');
      const stored = Array.from({ length: 500 }, (_, i) => `stored ${i}`);
      await tabs.get('old 1')!.evaluate(async keys => {
        await Promise.all(keys.map(key => window.ring!.put(key, key)));
        for (const key of keys) localStorage.setItem(`put ${key}`, '1');
      }, stored);

      await Promise.all(['new 1', 'old 2', 'new 2'].map(arrive));
      await untilBalanced();
      for (const name of ['old 1', 'old 2']) await leave(name);
      await untilBalanced();
      // Only new tabs have the data now, so these old tabs must copy it from them.
      await Promise.all(['old 3', 'old 4'].map(arrive));
      await untilBalanced();
      for (const name of ['new 1', 'new 2']) await leave(name);
      await untilBalanced();

      await stopWork(tabs.get('old 3')!, [...tabs.keys()]);
      await assertNothingLost(tabs.get('old 3')!, tabs.get('old 4')!);
    }),
  );
});
