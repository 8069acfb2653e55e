import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import type { TestNetwork } from '../../../../src/testing/index.ts';
import { long } from '../../../support/scale.ts';
import { Lab, NO_GRACE, type TabBrowser } from '../harness.ts';

/* Goal: a check decides between offline edits, and the person who loses reads its message. Each context is a device. */

const PAGE = '/test/system/tabs/pages/rota.html';
const JOIN = { secret: 'the secret of this rota', vault: true };

describe('a rota with a vault', () => {
  let lab: Lab;
  let net: TestNetwork;
  let browser: TabBrowser;
  let network: string;

  before(async () => {
    lab = await Lab.start(NO_GRACE);
    net = await lab.network();
    browser = lab.browsers[0]!;
  });
  beforeEach(() => void (network = crypto.randomUUID()));
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  async function openRota(page: Page, version: string, terms = {}): Promise<void> {
    const options = { ...JOIN, network, version, signaling: lab.signaling.url };
    await page.waitForFunction(`'openRota' in window`);
    await page.evaluate(`openRota(...${JSON.stringify([options, terms])})`);
  }

  // `rules/checks.test.ts` gives the last place away once, and `examples/vue` has an offline sign-up.
  long(it)(
    'gives the last place to one of two people who take it offline, and tells the other',
    async () => {
      const people = [await net.person({ name: 'ann' }), await net.person({ name: 'bob' })];
      const ann = await people[0]!.open(PAGE);
      await openRota(ann, '2');
      await ann.evaluate(`shifts.insert({ id: 'bar', places: 1 })`);
      const bob = await people[1]!.open(PAGE);
      await openRota(bob, '2');
      await net.settled();

      await Promise.all(people.map(person => person.offline()));
      await ann.evaluate(`calls.signUp({ id: 'ann', shift: 'bar' }).saved`);
      await bob.evaluate(`calls.signUp({ id: 'bob', shift: 'bar' }).saved`);
      // Her own rows already forbid a second one.
      await ann.evaluate(`signups.insert({ id: 'cem', shift: 'bar' })`);
      await ann.locator('[part=failing]').getByText('This shift is full').waitFor();
      await ann.evaluate(`box.cancel(box.state.pending[1].id)`);

      await Promise.all(people.map(person => person.online()));
      await net.settled();
      const rows = await ann.evaluate<{ id: string }[]>(`signups.where({}).all()`);
      assert.equal(rows.length, 1);
      const [winner, loser] = rows[0]!.id === 'ann' ? [ann, bob] : [bob, ann];
      await loser.locator('[part=rejected]').getByText('This shift is full').waitFor();
      assert.equal(await winner.getByText('This shift is full').count(), 0);
    },
  );

  it('tells an old page that comes alone, once, and loads no code of checks for it', async () => {
    const visit = async (name: string, version: string, isOld: boolean) => {
      const page = await (await net.person({ name })).open(PAGE);
      const requests: string[] = [];
      page.on('request', request => requests.push(request.url()));
      await openRota(page, version, { isOld });
      return { page, loadCount: () => requests.filter(url => url.includes('run-checks')).length };
    };

    const ann = await visit('ann', '2', false);
    await ann.page.evaluate(`shifts.insert({ id: 'bar', places: 1 })`);
    await net.settled();
    assert.equal(await ann.page.evaluate(`ring.get('tabring/version')`), '2');
    await ann.page.evaluate(`ring.close()`);

    const bob = await visit('bob', '1', true);
    await bob.page.waitForFunction(`told.join() === '2'`);
    await bob.page.evaluate(`signups.insert({ id: 'bob', shift: 'bar' })`);
    await bob.page.waitForFunction(`box.state.error?.code === 'outdated'`);
    assert.deepEqual([ann.loadCount(), bob.loadCount()], [1, 0]);

    // The reload brings the same page, which next hears only of a still later version.
    await bob.page.reload();
    await openRota(bob.page, '1', { isOld: true });
    await visit('cem', '3', false);
    await bob.page.waitForFunction(`told.includes('3')`);
    assert.deepEqual(await bob.page.evaluate('told'), ['3']);
  });
});
