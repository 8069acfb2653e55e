import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { OLD, withRelease } from '../../releases/page.ts';
import { program } from '../../releases/program.ts';
import { withBrowser, type Tab } from '../harness.ts';
import type {} from '../pages/ring.ts';
import type {} from '../pages/stranger.ts';
import {
  exportOf,
  get,
  openJoined,
  openPeer,
  openRing,
  put,
  ringPath,
  untilPerfect,
  withRing,
} from '../rings.ts';
import { long } from '../../../support/scale.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

type Joining = { obstacle: string | null; afterMs: number | null; end: string | null };

declare const joining: Joining;

/** Joins, and notes in the page what it hears meanwhile. */
async function join(tab: Tab, timeoutMs: number): Promise<() => Promise<Joining>> {
  await tab.evaluate(time => {
    Object.assign(window, { joining: { obstacle: null, afterMs: null, end: null } });
    const beganMs = performance.now();
    const onObstacle = ({ code }: { code: string }): void => {
      joining.obstacle = code;
      joining.afterMs = performance.now() - beganMs;
    };
    window.Tabring.join({ network: 'test', timeoutMs: time, onObstacle }).then(
      ring => {
        window.ring = ring;
        joining.end = 'joined';
      },
      (error: { code: string }) => (joining.end = error.code),
    );
  }, timeoutMs);
  return () => tab.evaluate(() => joining);
}

const hasEnded = (): boolean => joining.end !== null;

describe('a tab that is opened while one of release d4d89f7 is open', () => {
  it('says what it waits for, joins when that is closed, and has all that was stored', () =>
    withRelease('protocol-1', { profile: true }, async browser => {
      const old = await openJoined(browser, OLD);
      for (const key of KEYS) await put(old, key, `of ${key}`);
      const tab = await browser.openTab(ringPath({ wait: '' }));
      const look = await join(tab, 60_000);
      await tab.waitFor(() => joining.obstacle);
      const { obstacle, afterMs, end } = await look();
      assert.deepEqual([obstacle, end], ['other-release', null]);
      console.log(`after ${Math.round(afterMs ?? NaN)} ms it said what it waits for`);
      await old.close();
      await tab.waitFor(hasEnded, { timeoutMs: 30_000 });
      assert.equal((await look()).end, 'joined');
      for (const key of KEYS) assert.equal(await get(tab, key), `of ${key}`);
    }));

  it('gives up in time, with a code of its own', () =>
    withRelease('protocol-1', { profile: true }, async browser => {
      await openJoined(browser, OLD);
      const tab = await browser.openTab(ringPath({ wait: '' }));
      const look = await join(tab, 5_000);
      await tab.waitFor(hasEnded, { timeoutMs: 20_000 });
      assert.equal((await look()).end, 'other-release');
    }));
});

describe('what was written for release d4d89f7', () => {
  it('does the same in today’s', () =>
    withRelease('protocol-1', {}, async browser => {
      const tabs = [
        await browser.openTab(`${OLD}?wait`),
        await browser.openTab(ringPath({ wait: '' })),
      ];
      const [old, today] = await Promise.all(tabs.map(tab => tab.evaluate(program)));
      assert.deepEqual(today, old);
      assert.ok(Object.keys(today as object).length > 15, 'it came to its end');
    }));

  it('opens, if it is a peer as a file', () =>
    withRelease('protocol-1', {}, async (browser, lab) => {
      const old = await openJoined(browser, OLD);
      for (const key of KEYS) await put(old, key, `of ${key}`);
      const file = await exportOf(old);
      const tab = await (await lab.launch()).openTab(ringPath({ wait: '' }));
      await tab.evaluate(async bytes => {
        await window.Tabring.import(Uint8Array.from(bytes), { network: 'test' });
        window.ring = await window.Tabring.join({ network: 'test' });
      }, file);
      for (const key of KEYS) assert.equal(await get(tab, key), `of ${key}`);
    }));
});

describe('a question to all, in a ring with a tab of the first release that speaks this protocol', () => {
  long(it)(
    'is answered by those of this one, and says nothing to the application of the other',
    () =>
      withRelease('protocol-2', {}, async browser => {
        const old = await openJoined(browser, OLD);
        const tabs = await openRing(browser, 2);
        await untilPerfect([old, ...tabs]);
        await old.evaluate(() => {
          for (const type of ['broadcast', 'message'] as const) {
            window.ring!.on(type, () => window.problems.push(type));
          }
        });
        for (const tab of tabs) {
          await tab.evaluate(() => {
            window.ring!.handle('count/1', () => 1, { merge: (a, b) => a + b });
          });
        }
        const ask = (): Promise<number[]> =>
          tabs[0]!.evaluate(async () => {
            const result = await window.ring!.ask<number>(null, { handler: 'count/1' });
            return [
              result.answer ?? 0,
              result.answered,
              result.unanswered,
              result.unreached.length,
            ];
          });
        assert.deepEqual(await ask(), [2, 2, 1, 0]);
        assert.deepEqual(await old.evaluate(() => window.problems), []);
        const heard = await tabs[0]!.evaluate(() => window.ring!.broadcast('to all'));
        assert.equal(heard.reached, 2);
        assert.deepEqual(await old.evaluate(() => window.problems), ['broadcast']);
      }),
  );
});

describe('a tab of a release to come', () => {
  long(it)(
    'is served by those of this one, and what only it knows is passed on and answered with so much',
    () =>
      withRing(3, {}, async (tabs, browser) => {
        const places = await Promise.all(
          tabs.map(tab =>
            tab.evaluate(() => ({ id: window.ring!.id, key: window.ring!.position })),
          ),
        );
        const later = await browser.openTab('/test/system/tabs/pages/stranger.html');
        const link = await later.evaluate(() => window.stranger.connect('test'));
        const peer = 'f'.repeat(22);
        const hello = { peer, protocol: 3, oldest: 2, features: ['telepathy'] };
        await later.evaluate(([one, said]) => window.stranger.hello(one, said), [
          link,
          hello,
        ] as const);
        const ask = (request: number, payload: { type: string }): Promise<boolean> => {
          const { id: only, key } = places[request % places.length]!;
          const whole = { root: null, ideal: null, trail: [peer], incarnation: 1, urgency: 'high' };
          const question = { type: 'route.forward', key, request, only, payload, ...whole };
          return later.evaluate(([one, said]) => window.stranger.sendValue(one, said), [
            link,
            question,
          ] as const);
        };
        const answers = (): Promise<Record<number, string>> =>
          later.evaluate(one => {
            const said = window.stranger.look(one).heard as readonly {
              readonly type: string;
              readonly request: number;
              readonly payload: { readonly type: string };
            }[];
            const mine = said.filter(message => message?.type === 'route.answer');
            return Object.fromEntries(mine.map(({ request, payload }) => [request, payload.type]));
          }, link);
        // It has a link to one of the three.
        for (const request of [0, 1, 2]) await ask(request, { type: 'future.question' });
        await ask(3, { type: 'routing.lookup' });
        await later.waitFor(
          one =>
            window.stranger
              .look(one)
              .heard.filter(
                message => (message as { type?: string } | null)?.type === 'route.answer',
              ).length === 4,
          { arg: link },
        );
        assert.deepEqual(await answers(), {
          0: 'routing.unknown',
          1: 'routing.unknown',
          2: 'routing.unknown',
          3: 'routing.lookupOk',
        });
      }),
  );
});

describe('the version of a page', () => {
  it('is seen by all, and one that most have left behind hears of it', () =>
    withBrowser({}, async browser => {
      const old = await openPeer(browser, { version: '2026-12-21' });
      const tabs = [old, ...(await openRing(browser, 2, { version: '2026-12-22' }))];
      await untilPerfect(tabs);
      await old.waitFor(() => window.problems.includes('outdated: 2026-12-22'));
      const versions = await tabs[1]!.evaluate(async () =>
        (await window.ring!.survey()).map(({ version }) => version),
      );
      assert.deepEqual(
        versions.toSorted((a = '', b = '') => (a < b ? -1 : 1)),
        ['2026-12-21', '2026-12-22', '2026-12-22'],
      );
      for (const tab of tabs.slice(1)) {
        assert.deepEqual(await tab.evaluate(() => window.problems), []);
      }
    }));
});
