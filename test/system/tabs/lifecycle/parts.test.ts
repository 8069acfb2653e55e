import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Deferred } from '../../../../src/runtime/wait.ts';
import { sleep } from '../../../support/promises.ts';
import { long } from '../../../support/scale.ts';
import type { BrowserContext, Request, Route } from 'playwright-core';
import { Lab, withBrowser, withContext, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { get, openPeer, put, ringPath, untilPerfect, withServer } from '../rings.ts';

/** Files that a page loads only when it joins, by how their names begin. */
const PARTS = ['peer-code', 'simple-peer-link', 'server-bootstrap'];
const LATE_PARTS = ['simple-peer-link', 'upkeep'];

/** Longer than a driver may stand still without asking whose its store is. */
const LATE_MS = 2_500;

/** Has the requests for a part handled so; resolves to how many there have been. */
async function onPart(context: BrowserContext, part: string, handle: (route: Route) => unknown) {
  let count = 0;
  await context.route(`**/assets/${part}-*.js`, async route => {
    count += 1;
    await handle(route);
  });
  return () => count;
}

function untilLoaded(context: BrowserContext, part: string): Promise<Request> {
  return context.waitForEvent('requestfinished', request => request.url().includes(`/${part}-`));
}

let lab: Lab;
let browser: TabBrowser;

before(async () => {
  lab = await Lab.start({ signaling: true });
  browser = await lab.launch();
});
after(() => lab.close());

describe('parts of the library that the first tab loads after it has joined', () => {
  it('delay neither the join nor a write, and are there when the server is gone', () =>
    withContext(browser, async context => {
      const served = new Deferred<void>();
      for (const part of LATE_PARTS) {
        await onPart(context, part, route => served.reached.then(() => route.continue()));
      }
      const first = await openPeer(browser, { mayContinue: '' }, context);
      await put(first, 'greeting', 'hello');
      const loaded = Promise.all(LATE_PARTS.map(part => untilLoaded(context, part)));
      served.reach();
      // The page has fetched them by itself. This waits for the files that they import.
      for (const request of await loaded) {
        await first.page.evaluate(`import('${request.url()}').then(() => {})`);
      }
      await first.page.route('**/*', route => route.abort());
      await first.evaluate(() => window.ring!.continueWithout());
      assert.equal(await get(await openPeer(browser, {}, context), 'greeting'), 'hello');
    }));

  it('are reported as a problem if they are missing', () =>
    withContext(browser, async context => {
      await onPart(context, 'upkeep', route => route.fulfill({ status: 404 }));
      const tab = await browser.openTab(ringPath({ wait: '' }), context);
      const message = await tab.evaluate(async () => {
        const ring = await window.Tabring.join({ network: 'test' });
        return new Promise<string>(resolve =>
          ring.on('problem', ({ error }) => resolve(error.message)),
        );
      });
      assert.match(message, /a file of tabring cannot be loaded: load the page again/);
    }));
});

describe('parts of the library that are loaded while a page joins', () => {
  it('are missed with a clear error', () =>
    withContext(browser, async context => {
      const loaded = Promise.all(PARTS.map(part => untilLoaded(context, part)));
      await openPeer(browser, withServer(lab), context); // The first tab needs no link to join.
      await loaded;
      for (const part of PARTS) {
        const asked = await onPart(context, part, route => route.fulfill({ status: 404 }));
        const tab = await browser.openTab(ringPath({ ...withServer(lab), wait: '' }), context);
        assert.equal(asked(), 0, 'nothing is loaded before the page joins');
        const [code, message] = await tab.evaluate(async signaling => {
          const join = window.Tabring.join({ network: 'test', signaling });
          const error = await join.catch((thrown: unknown) => thrown);
          return error instanceof window.TabringError ? [error.code, error.message] : [];
        }, lab.signaling.url);
        assert.ok(asked() > 0, part);
        assert.equal(code, 'unreachable', part);
        assert.match(String(message), /a file of tabring cannot be loaded: load the page again/);
        await tab.close();
        await context.unrouteAll();
      }
    }));

  long(it)('may come late, one after the other', () =>
    withBrowser({ signaling: true }, async (browser, lab) => {
      const counts = await Promise.all(
        PARTS.map((part, i) =>
          onPart(browser.context, part, async route => {
            await sleep(LATE_MS + i * 500);
            await route.continue();
          }),
        ),
      );
      const first = await openPeer(browser, withServer(lab));
      const second = await openPeer(browser, withServer(lab));
      for (const asked of counts) assert.ok(asked() >= 2, 'each tab has waited for it');
      await untilPerfect([first, second]);
      await put(first, 'greeting', 'hello');
      assert.equal(await get(second, 'greeting'), 'hello');
    }),
  );
});

describe('parts of the library that a page with collections loads', () => {
  const PAGE = '/test/system/tabs/pages/collections.html';
  const TASK = { id: 1, owner: 'ann', due: 1, slug: 'a' };

  async function openTasks(): Promise<void> {
    window.ring = await window.Tabring.join({ network: 'test' });
    window.tasks = window.collections.collection(window.ring, 'tasks', { offline: true });
  }

  it('let a returning page show and save its offline rows before the peer is there', () =>
    withBrowser({ profile: true }, async browser => {
      const tab = await browser.openTab(PAGE);
      await tab.evaluate(openTasks);
      await tab.evaluate(async task => {
        await window.tasks.insert(task);
        await window.collections.outbox(window.ring!).flush();
      }, TASK);
      const served = new Deferred<void>();
      await onPart(browser.context, 'peer-code', route =>
        served.reached.then(() => route.continue()),
      );
      await tab.page.reload();
      await tab.evaluate(openTasks);
      assert.deepEqual(await tab.evaluate(() => window.tasks.localRows()), [TASK]);
      await tab.evaluate(() => window.tasks.update(1, { due: 2 }));
      assert.equal(await tab.evaluate(() => window.ring!.status), 'joining');
      served.reach();
      const committed = await tab.evaluate(async () => {
        await window.collections.outbox(window.ring!).flush();
        return window.tasks.get(1, { consistency: 'linearizable' });
      });
      assert.deepEqual(committed, { ...TASK, due: 2 });
    }));

  for (const [part, offline] of [
    ['engine', true],
    ['ring-backend', false],
  ] as const) {
    it(`are missed with a clear error: ${part}`, () =>
      withContext(browser, async context => {
        await onPart(context, part, route => route.fulfill({ status: 404 }));
        const tab = await browser.openTab(PAGE, context);
        const message = await tab.evaluate(async isOffline => {
          const ring = await window.Tabring.join({ network: 'test' });
          const tasks = window.collections.collection(ring, 'tasks', { offline: isOffline });
          return tasks.get(1).catch((error: Error) => error.message);
        }, offline);
        assert.match(String(message), /a file of tabring cannot be loaded: load the page again/);
      }));
  }
});
