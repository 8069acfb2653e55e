import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isLong, long } from '../../../support/scale.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';
import {
  get,
  holderFirst,
  openPeer,
  openRing,
  put,
  ringPath,
  runOf,
  untilJoined,
  untilPerfect,
  withRing,
  withServer,
  type Run,
} from '../rings.ts';

/**
 * What browsers do to tabs: freeze them, put them into the back/forward cache, reload, hide and
 * close them. In browsers that do it as a user's does.
 */
const PLAIN = '/test/system/tabs/pages/plain.html';

/** Waits until the tab is on a ring again, in a later run. It may be another peer if siblings have adopted its own. */
async function untilBack(tab: Tab, before: Run, as: 'the same peer' | 'any peer'): Promise<void> {
  await tab.waitFor(
    ([run, isSame]) => {
      const { self, status } = window.ring?.snapshot() ?? {};
      if (!self || (status !== 'joined' && status !== 'alone')) return false;
      return self.peer === run.id ? self.incarnation > run.incarnation : !isSame;
    },
    {
      arg: [before, as === 'the same peer'] as const,
      timeoutMs: 30_000,
      what: `${tab.name} is back as ${as}`,
      state: () => ({ status: window.ring?.status, self: window.ring?.snapshot().self }),
    },
  );
}

/** Notes the lines of the log of these tabs from now on. */
async function noteLines(tabs: readonly Tab[]): Promise<void> {
  for (const tab of tabs) {
    await tab.evaluate(() => {
      window.lines = [];
      window.ring?.on('trace', ({ entry }) => window.lines.push(entry.text));
    });
  }
}

function linesOf(tab: Tab): Promise<string[]> {
  return tab.evaluate(() => window.lines);
}

/** By the logs of the others, nobody had to find out by silence that the peer is gone. */
function assertSaidGoodbye({ id }: Run, logs: readonly (readonly string[])[]): void {
  const name = id.slice(0, 6);
  for (const lines of logs) {
    assert.ok(lines.includes(`${name} said goodbye`), lines.join('\n'));
    assert.ok(!lines.includes(`suspects ${name}`), lines.join('\n'));
  }
}

// What the tests note in pages.
declare const disk: { openCount: number; lastMs: number };
declare const outcomes: string[];
declare const ended: AbortController;

/**
 * Waits until the tab has left its store alone for a second. The browser gives up a page in its cache
 * that was in the middle of a write, as soon as somebody deletes the store.
 */
async function untilQuiet(tab: Tab): Promise<void> {
  await tab.evaluate(() => {
    Object.assign(window, { disk: { openCount: 0, lastMs: performance.now() } });
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (...options) {
      const begun = transaction.apply(this, options);
      const onEnd = (): void => {
        disk.openCount -= 1;
        disk.lastMs = performance.now();
      };
      disk.openCount += 1;
      begun.addEventListener('complete', onEnd);
      begun.addEventListener('abort', onEnd);
      return begun;
    };
  });
  await tab.waitFor(() => disk.openCount === 0 && performance.now() - disk.lastMs > 1_000, {
    timeoutMs: 30_000,
    state: () => disk,
  });
}

/** Opens another tab, which comes to the front: all others are hidden then. */
async function hideAll(browser: TabBrowser, tabs: readonly Tab[]): Promise<Tab> {
  const front = await browser.openTab(PLAIN);
  for (const tab of tabs) await tab.waitFor(() => document.visibilityState === 'hidden');
  return front;
}

/** Runs a test with a perfect ring of hidden tabs. The first tab is the holder. */
function withHiddenRing(count: number, test: (tabs: Tab[], browser: TabBrowser) => Promise<void>) {
  return withBrowser({ lifecycle: true }, async browser => {
    const tabs = await openRing(browser, count);
    await hideAll(browser, tabs);
    await untilPerfect(tabs);
    await test(await holderFirst(tabs), browser);
  });
}

/** Freezes a tab: its own status is read from its log once it is back, for now it stands still. */
async function freeze(tab: Tab): Promise<void> {
  await tab.evaluate(() => {
    window.lines = [];
    window.ring?.on('statuschange', ({ status }) => window.lines.push(status));
  });
  await tab.freeze();
}

describe('a tab that is frozen', () => {
  it('leaves its peer to the others at once, and begins anew when it is back', () =>
    withHiddenRing(isLong ? 4 : 3, async tabs => {
      await put(tabs[0]!, 'greeting', 'old');
      const [frozen, ...others] = tabs;
      const before = await runOf(frozen!);
      await noteLines(others);
      await freeze(frozen!);

      await untilPerfect(others);
      assertSaidGoodbye(before, await Promise.all(others.map(linesOf)));
      await put(others[0]!, 'greeting', 'new');

      await frozen!.resume();
      await untilBack(frozen!, before, 'any peer');
      assert.deepEqual((await linesOf(frozen!)).slice(0, 2), ['paused', 'joining']);
      await untilPerfect(tabs);
      assert.equal(await get(frozen!, 'greeting'), 'new');
      await put(frozen!, 'greeting', 'newer');
      for (const tab of others) assert.equal(await get(tab, 'greeting'), 'newer');
    }));

  long(it)('lets go of its store, and takes another one if somebody has it now', () =>
    withHiddenRing(2, async (tabs, browser) => {
      await put(tabs[0]!, 'greeting', 'hello');
      const [other, frozen] = tabs; // The holder would be given to no other tab.
      const before = await runOf(frozen!);
      await freeze(frozen!);

      // The other tab takes it up, and gives it to the next one, unless that is slow to come: then its
      // data has been handed over, and it is no more.
      const heir = await openPeer(browser);
      const isTaken = (await runOf(heir)).id === before.id;
      if (!isTaken) await untilPerfect([other!, heir]);
      await hideAll(browser, [heir]);
      await frozen!.resume();
      await untilJoined(frozen!);
      assert.notEqual((await runOf(frozen!)).id, before.id);
      await untilPerfect([frozen!, other!, heir]);
      assert.equal(await get(frozen!, 'greeting'), 'hello');
    }),
  );

  long(it)('answers calls that were made before when it is back', () =>
    withHiddenRing(2, async tabs => {
      await put(tabs[0]!, 'greeting', 'hello');
      const before = await runOf(tabs[0]!);
      await tabs[0]!.evaluate(() => {
        // While the page is told of it, and after the ring has been: the last moment there is.
        document.addEventListener('freeze', () => {
          // That it is answered counts here, not how busy the machine is meanwhile.
          window.ring?.get('greeting', { timeoutMs: 30_000 }).then(
            value => (document.title = String(value)),
            (error: unknown) => (document.title = String(error)),
          );
        });
      });
      await freeze(tabs[0]!);
      await untilPerfect([tabs[1]!]);
      await tabs[0]!.resume();
      await untilBack(tabs[0]!, before, 'any peer');
      await tabs[0]!.waitFor(() => document.title === 'hello', {
        timeoutMs: 30_000,
        state: () => document.title,
      });
    }),
  );

  it('in the middle of writing keeps what it confirmed', () =>
    withHiddenRing(isLong ? 3 : 2, async tabs => {
      const before = await runOf(tabs[0]!);
      await tabs[0]!.evaluate(() => {
        Object.assign(window, { outcomes: [], ended: new AbortController() });
        const write = async (lane: number): Promise<void> => {
          for (let i = 0; !ended.signal.aborted; i++) {
            const key = `lane ${lane}, ${i}`;
            const outcome = await window.ring!.put(key, key).then(
              () => 'done',
              (error: { code: string }) => error.code,
            );
            outcomes.push(`${key}: ${outcome}`);
            if (outcome !== 'done') return;
          }
        };
        for (let lane = 0; lane < 8; lane++) void write(lane);
      });
      await tabs[0]!.waitFor(() => outcomes.length > 40);
      await freeze(tabs[0]!);
      await untilPerfect(tabs.slice(1));
      await tabs[0]!.resume();
      await untilBack(tabs[0]!, before, 'any peer');
      await untilPerfect(tabs);
      // Of those that were under way nobody can know what became of them; those that waited go on. No lane hangs.
      const known = await tabs[0]!.evaluate(() => outcomes);
      await tabs[0]!.waitFor(
        earlier => {
          return Array.from({ length: 8 }, (_, lane) => `lane ${lane},`).every(lane => {
            const own = outcomes.filter(outcome => outcome.startsWith(lane));
            const isOver = own.some(outcome => !outcome.endsWith(': done'));
            return isOver || own.length > earlier.filter(each => each.startsWith(lane)).length;
          });
        },
        { arg: known, timeoutMs: 15_000 },
      );
      await tabs[0]!.evaluate(() => ended.abort());
      const all = await tabs[0]!.evaluate(() => outcomes);
      for (const outcome of all) assert.match(outcome, /: (done|outcome-unknown)$/);
      const done = all.filter(outcome => outcome.endsWith(': done'));
      for (const key of done.map(outcome => outcome.slice(0, -': done'.length))) {
        assert.equal(await get(tabs[1]!, key), key);
      }
    }));

  it('while it joins goes on with that when it is back', () =>
    withBrowser({ lifecycle: true }, async browser => {
      const tab = await browser.openTab(ringPath({ wait: '' }));
      const others = await openRing(browser, isLong ? 2 : 1);
      await hideAll(browser, [tab, ...others]);
      await tab.evaluate(() => {
        const joining = window.Tabring.join({ network: 'test' });
        // Frozen the moment it has begun: the page's own call comes before the browser's.
        document.dispatchEvent(new Event('freeze'));
        joining.then(
          ring => (window.ring = ring),
          (error: unknown) => (window.joinError = String(error)),
        );
      });
      await tab.freeze();
      await untilPerfect(others);
      await tab.resume();
      await untilJoined(tab);
      await untilPerfect([tab, ...others]);
    }));
});

describe('a tab that goes to another page', () => {
  it('and back is on the ring again, with the value that was written meanwhile', () =>
    withRing(isLong ? 3 : 2, { lifecycle: true }, async (tabs, _, lab) => {
      await put(tabs[0]!, 'greeting', 'old');
      const [gone, ...others] = tabs;
      const before = await runOf(gone!);
      await gone!.evaluate(() => (document.title = 'the same document'));
      await untilQuiet(gone!);
      await gone!.page.goto(new URL(PLAIN, lab.url).href);
      await untilPerfect(others);
      await put(others[0]!, 'greeting', 'new');

      // From the cache the page is not loaded again, so there is no `load` to wait for.
      await gone!.page.goBack({ waitUntil: 'commit' });
      await untilBack(gone!, before, 'any peer');
      assert.equal(await gone!.evaluate(() => document.title), 'the same document');
      await untilPerfect(tabs);
      assert.equal(await get(gone!, 'greeting'), 'new');
    }));

  long(it)(
    'and back serves what it holds without its signaling server, and is found when that is back',
    () =>
      withBrowser({ signaling: true, lifecycle: true }, async (browser, lab) => {
        const tab = await openPeer(browser, withServer(lab));
        await put(tab, 'greeting', 'hello');
        await lab.stopSignaling();
        const before = await runOf(tab);
        await tab.page.goto(new URL(PLAIN, lab.url).href);
        await tab.page.goBack({ waitUntil: 'commit' });
        await untilBack(tab, before, 'the same peer');
        assert.equal(await get(tab, 'greeting'), 'hello');
        await lab.startSignaling();
        const stranger = await lab.launch();
        const other = await openPeer(stranger, withServer(lab));
        await untilPerfect([tab, other]);
        assert.equal(await get(other, 'greeting'), 'hello');
      }),
  );

  long(it)('or is loaded again, is the same peer in a later run', () =>
    withRing(3, { lifecycle: true }, async tabs => {
      await put(tabs[0]!, 'greeting', 'hello');
      for (const tab of tabs) {
        const before = await runOf(tab);
        await tab.page.reload();
        await untilBack(tab, before, 'the same peer');
        await untilPerfect(tabs);
        assert.equal(await get(tab, 'greeting'), 'hello');
      }
    }),
  );
});

describe('a tab that is hidden', () => {
  it('stays on the ring, answers and is not suspected', () =>
    withHiddenRing(isLong ? 3 : 2, async tabs => {
      await put(tabs[0]!, 'greeting', 'hello');
      await noteLines(tabs);
      const before = await Promise.all(tabs.map(runOf));
      // Timers of a hidden page fire once a second: eleven of them are more than ten seconds, which
      // is more than any detector needs to notice that somebody is gone.
      await tabs[0]!.evaluate(() => {
        let ticks = 0;
        setInterval(() => (document.title = `${++ticks}`), 1_000);
      });
      await tabs[0]!.waitFor(() => Number(document.title) >= 11, { timeoutMs: 30_000 });

      await untilPerfect(tabs);
      for (const [i, tab] of tabs.entries()) {
        assert.deepEqual(await runOf(tab), before[i], 'the same run');
        assert.equal(await get(tab, 'greeting'), 'hello');
        const lines = await linesOf(tab);
        assert.ok(
          !lines.some(line => /suspects|disconnected without|restarts/.test(line)),
          lines.join('\n'),
        );
      }
    }));
});

describe('a tab that is closed', () => {
  it('says goodbye: the others need no failure detector to close the ring behind it', () =>
    withRing(isLong ? 4 : 3, { lifecycle: true }, async tabs => {
      const closing = tabs.shift()!;
      const before = await runOf(closing);
      await noteLines(tabs);
      await closing.close();
      await untilPerfect(tabs);
      assertSaidGoodbye(before, await Promise.all(tabs.map(linesOf)));
    }));
});

describe('leaving', () => {
  long(it)('hands everything over before it is done, and ends the peer for good', () =>
    withRing(4, { lifecycle: true }, async tabs => {
      const keys = Array.from({ length: 12 }, (_, i) => `key ${i}`);
      for (const [i, key] of keys.entries()) await put(tabs[i % 4]!, key, `value of ${key}`);
      // One after the other, down to one: what is left of the ring has everything, each time.
      while (tabs.length > 1) {
        const leaving = tabs.shift()!;
        await leaving.evaluate(() => window.ring?.leave());
        for (const key of keys) {
          assert.equal(await get(tabs[0]!, key), `value of ${key}`, `${tabs.length} are left`);
        }
        await untilPerfect(tabs);
        const after = await leaving.evaluate(async () => ({
          status: window.ring?.status,
          code: await window.ring?.get('key 0').catch((error: { code: string }) => error.code),
        }));
        assert.deepEqual(after, { status: 'left', code: 'left' });
      }
    }),
  );
});
