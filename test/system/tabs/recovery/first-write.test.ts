import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import type { JoinOptions } from '../../../../src/index.ts';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { assertAccessible } from '../accessible.ts';
import { NO_GRACE, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { get, put, ringPath, untilJoined, withServer } from '../rings.ts';
import { sharedBrowser } from './shared-browser.ts';

/*
 * Goal: with default options, a network is founded once, and a page that waits says why. Method: each context is a
 * browser. The real server is killed between the visits, so it knows only what it has on its disk.
 */

const DEVELOPERS_STEP = /use another network name, or join with mayFound: 'always'/;

const COLLECTIONS = '/test/system/tabs/pages/collections.html';

type Seat = { id: string; by: string };
declare const seats: Collection<Seat>;

async function openSeats(options: JoinOptions): Promise<void> {
  const ring = (window.ring = await window.Tabring.join(options));
  window.problems = [];
  ring.on('problem', ({ error }) => window.problems.push(error.code));
  window.collections.outbox(ring, {
    onError: error => window.problems.push((error as { code: string }).code),
  });

  const opened = window.collections.collection<Seat>(ring, 'seats', { offline: true });
  await opened.localRows();
  Object.assign(window, { seats: opened });
}

/** Browsers that visit one network in turn. */
class Visits {
  readonly browser: TabBrowser;
  readonly lab: Lab;

  constructor(browser: TabBrowser, lab: Lab) {
    this.browser = browser;
    this.lab = lab;
  }

  /** Begins to join. Obstacles, and the error of the join, are in the page's `problems`. */
  async begin(device: BrowserContext, options: Partial<JoinOptions> = {}): Promise<Tab> {
    const tab = await this.browser.openTab(ringPath({ wait: '' }), device);
    await tab.waitFor(() => 'Tabring' in window);
    await tab.evaluate(
      given => {
        const note = ({ code }: { code: string }): void => void window.problems.push(code);
        window.Tabring.join({ ...(JSON.parse(given) as JoinOptions), onObstacle: note }).then(
          ring => (window.ring = ring),
          note,
        );
      },
      JSON.stringify({ network: 'test', ...withServer(this.lab), ...options }),
    );
    return tab;
  }

  async join(device: BrowserContext, options: Partial<JoinOptions> = {}): Promise<Tab> {
    const tab = await this.begin(device, options);
    await untilJoined(tab);
    return tab;
  }

  async wait(device: BrowserContext, options: Partial<JoinOptions> = {}): Promise<Tab> {
    const tab = await this.begin(device, options);
    await tab.waitFor(() => window.ring !== undefined || window.problems.length > 0);
    assert.deepEqual(await tab.evaluate(() => window.problems), ['data-away']);
    return tab;
  }

  async night(...tabs: Tab[]): Promise<void> {
    for (const tab of tabs) await tab.close();
    await this.lab.stopSignaling();
    await this.lab.startSignaling();
  }

  /** As the browser's settings do. The tab is any page of the site. */
  async clearSiteData({ page }: Tab): Promise<void> {
    const session = await page.context().newCDPSession(page);
    const { origin } = new URL(this.lab.url);
    await session.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' });
  }
}

type Story = (visits: Visits, ann: BrowserContext, bob: BrowserContext) => Promise<void>;

describe('a network with default options', () => {
  const inBrowser = sharedBrowser(NO_GRACE);
  const visiting = (story: Story) => () =>
    inBrowser(async (browser, lab) =>
      story(new Visits(browser, lab), await browser.newContext(), await browser.newContext()),
    );

  it(
    'books a seat of the demo once, and tells the new device for whom it waits',
    visiting(async (visits, ann, bob) => {
      const path = `/?${new URLSearchParams(withServer(visits.lab))}`;
      const first = await visits.browser.openTab(path, ann);
      await first.page.getByRole('button', { name: 'Seat 7, free' }).click();
      await first.page.getByText('Seat 7 is yours').waitFor();
      await visits.night(first);

      const warned = bob.waitForEvent('console', message => DEVELOPERS_STEP.test(message.text()));
      const { page } = await visits.browser.openTab(path, bob);
      await warned;
      await page.getByText('One browser has the data.').waitFor();
      assert.equal(await page.getByRole('button', { name: /^Seat \d+, free/ }).count(), 0);
      await assertAccessible(page, 'while it waits');

      await visits.night();
      await visits.browser.openTab(path, ann);
      await page.getByRole('button', { name: 'Seat 7, booked' }).waitFor();
    }),
  );

  it(
    'makes a browser wait that has only looked, and tabs without a disk too',
    visiting(async (visits, ann, bob) => {
      const looker = await visits.join(ann);
      assert.equal(await get(looker, 'seat'), undefined);
      await visits.night(looker);

      const writer = await visits.join(bob);
      await put(writer, 'seat', 'Bob');
      await visits.night(writer);

      const waiting = [
        await visits.wait(ann),
        await visits.wait(await visits.browser.newContext(), { store: 'memory' }),
        await visits.wait(await visits.browser.newContext(), { role: 'guest' }),
      ];
      await visits.join(bob);
      for (const tab of waiting) {
        await untilJoined(tab);
        assert.equal(await get(tab, 'seat'), 'Bob');
      }
    }),
  );

  it(
    'lets a browser with offline collections save edits while the data is away',
    visiting(async (visits, ann, bob) => {
      const options = { network: 'test', ...withServer(visits.lab) };
      const open = async (device: BrowserContext): Promise<Tab> => {
        const tab = await visits.browser.openTab(COLLECTIONS, device);
        await tab.waitFor(() => 'collections' in window);
        await tab.evaluate(openSeats, options);
        return tab;
      };

      await visits.night(await open(ann));
      const writer = await open(bob);
      await writer.evaluate(async () => {
        await seats.insert({ id: '7', by: 'Bob' });
        await window.collections.outbox(window.ring!).flush();
      });
      await visits.night(writer);

      const looker = await open(ann);
      await looker.waitFor(() => window.problems.includes('data-away'));
      await looker.evaluate(async () => {
        await seats.insert({ id: '7', by: 'Ann' });
        await seats.insert({ id: '8', by: 'Ann' });
      });

      await open(bob);
      await looker.waitFor(() => window.problems.includes('duplicate'));
      const booked = await looker.evaluate(async () => {
        await window.collections.outbox(window.ring!).flush();
        return (await seats.where({}).all()).map(({ id, by }) => `${id} ${by}`);
      });
      assert.deepEqual(booked, ['7 Bob', '8 Ann']);
    }),
  );

  it(
    'lets a developer start with empty data',
    visiting(async (visits, own) => {
      const forgetting = await visits.join(own);
      await put(forgetting, 'draft', 'first');
      await forgetting.evaluate(() => window.Tabring.forget({ network: 'test' }));
      await visits.night(forgetting);

      const second = await visits.join(own);
      assert.equal(await get(second, 'draft'), undefined);
      await put(second, 'draft', 'second');
      await visits.night(second);

      // Nothing tells the server of a clearing while no page runs.
      await visits.clearSiteData(await visits.browser.openTab(ringPath({ wait: '' }), own));
      await (await visits.wait(own)).close();
      const afresh = await visits.join(own, { mayFound: 'always' });
      assert.equal(await get(afresh, 'draft'), undefined);
      await put(afresh, 'draft', 'third');
      await visits.night(afresh);

      // This comes last: an open page makes its next store during the clearing, and a later clearing has missed such a store.
      const open = await visits.join(own);
      assert.equal(await get(open, 'draft'), 'third');
      const formerId = await open.evaluate(() => window.ring!.id);
      await visits.clearSiteData(open);
      await open.waitFor(id => window.ring!.status === 'alone' && window.ring!.id !== id, {
        arg: formerId,
      });
      assert.equal(await get(open, 'draft'), undefined);
      await put(open, 'draft', 'fourth');
    }),
  );

  it(
    'is founded by a tab that has fallen back to memory only with a vault',
    visiting(async (visits, ann) => {
      await ann.addInitScript('delete Navigator.prototype.locks');
      const refused = await visits.begin(ann);
      await refused.waitFor(() => window.problems.includes('nobody-there'));

      const options = { secret: 'the secret of this test', vault: true };
      const founder = await visits.join(ann, options);
      await put(founder, 'seat', 'Ann');
      await visits.night(founder);
      assert.equal(await get(await visits.join(ann, options), 'seat'), 'Ann');
    }),
  );
});
