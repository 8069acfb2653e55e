import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { Postgres, postgresSkipReason } from '../../../../scripts/lab/postgres.ts';
import {
  startSignalingProcess,
  type SignalingProcess,
} from '../../../../scripts/signaling-process.ts';
import { Tabring } from '../../../../src/index.ts';
import { builtSignaling, temporaryFolder } from '../../../support/runner/built.ts';
import { long } from '../../../support/scale.ts';
import { withBrowser, type Tab, type TabBrowser } from '../harness.ts';
import type { Group, OpenGroup } from '../pages/group.ts';

/*
 * Goal: a group is never locked out, from its first row to the deletion of its vault. Method: one person visits at a
 * time, and a new device reads after each visit. Every page meets a server that has just started, so no runner has
 * opened the vault. All options are the defaults, except the vault's size.
 */

declare const group: Group;
declare const openGroup: OpenGroup;

/** Two pieces of a file, and one. */
const [LARGE, SMALL] = [300_000, 5_000];

/** More than the vault's size, so that neither a compaction nor a deleted expense makes room. */
const SCAN = 300_000;

class Visits {
  secret = Tabring.newSecret();
  readonly #browser: TabBrowser;
  readonly #vaults: string;
  #server: SignalingProcess | undefined;

  constructor(browser: TabBrowser, vaults: string) {
    this.#browser = browser;
    this.#vaults = vaults;
  }

  /** The person stays until the outbox is empty. */
  async of<T>(
    device: BrowserContext,
    work: (tab: Tab) => Promise<T>,
    { mayFound = false, rejected = [] as string[] } = {},
  ): Promise<T> {
    const { tab, refusal } = await this.open(device, { mayFound });
    assert.equal(refusal, null);
    const result = await work(tab);
    assert.deepEqual((await tab.evaluate(() => group.send())).sort(), rejected);
    await tab.close();
    return result;
  }

  async assertNewDeviceReads(expected: object): Promise<void> {
    const device = await this.#browser.newContext();
    assert.deepEqual(await this.of(device, tab => tab.evaluate(() => group.read())), expected);
    await device.close();
  }

  async assertNewDeviceGets(code: string, secret = this.secret): Promise<void> {
    const device = await this.#browser.newContext();
    assert.equal((await this.open(device, { secret })).refusal, code);
    await device.close();
  }

  /** Restarts the server, and opens the page. */
  async open(device: BrowserContext, { secret = this.secret, mayFound = false } = {}) {
    await this.stop();
    const [server, tab] = await Promise.all([
      this.#startServer(),
      this.#browser.openTab('/test/system/tabs/pages/group.html', device),
    ]);
    const options = { secret, mayFound, signaling: server.url };
    return { tab, refusal: await tab.evaluate(given => openGroup(given), options) };
  }

  async stop(): Promise<void> {
    await this.#server?.stop();
  }

  async #startServer(): Promise<SignalingProcess> {
    return (this.#server = await startSignalingProcess({
      script: await builtSignaling(),
      host: '127.0.0.1',
      port: this.#server?.port ?? 0,
      args: ['--vaults', this.#vaults, '--vault-size', '256KiB'],
    }));
  }
}

const changeLink = (tab: Tab): Promise<string> =>
  tab.evaluate(() => group.ring.changeSecret({ onSecret() {} }));

async function live(visits: Visits, ann: BrowserContext, bob: BrowserContext): Promise<void> {
  const addRows = async (): Promise<void> => {
    await group.expenses.insert({ id: 'fuel', cents: 6_000 });
    await group.expenses.insert({ id: 'lunch', cents: 2_500 });
  };
  await visits.of(ann, tab => tab.evaluate(addRows), { mayFound: true });
  const data = {
    cents: { fuel: 6_000, lunch: 2_500 } as object,
    photos: {},
    note: '',
    scanCount: 0,
  };
  await visits.assertNewDeviceReads(data);

  await visits.of(bob, async tab => {
    await tab.evaluate(size => group.addPhoto('fuel', size), LARGE);
    await tab.evaluate(size => group.addPhoto('lunch', size), SMALL);
    await tab.evaluate(() => group.write('Leave at nine.'));
  });
  Object.assign(data, { photos: { fuel: LARGE, lunch: SMALL }, note: 'Leave at nine.' });
  await visits.assertNewDeviceReads(data);

  const first = visits.secret;
  visits.secret = await visits.of(bob, changeLink);
  await visits.assertNewDeviceReads(data);
  await visits.assertNewDeviceGets('secret-changed', first);

  // Ann has missed that change. She fills the vault, and changes the link again.
  visits.secret = await visits.of(ann, async tab => {
    await tab.evaluate(() => group.write(' Bring a map.'));
    await tab.evaluate(() => group.send());
    await tab.evaluate(size => group.addScan(1, size), SCAN);
    await assert.rejects(
      tab.evaluate(() => group.addScan(2, 1)),
      /full/,
    );
    return changeLink(tab);
  });
  Object.assign(data, { note: 'Leave at nine. Bring a map.', scanCount: 1 });
  await visits.assertNewDeviceReads(data);

  // The rejected edit shows that the vault is still full, and must not hold back the deletion.
  const editAndDelete = async (size: number): Promise<void> => {
    await group.expenses.localRows();
    await group.addPhoto('lunch', size);
    await group.expenses.delete('fuel');
  };
  const rejected = ['expenses.update: store-full'];
  await visits.of(bob, tab => tab.evaluate(editAndDelete, 2 * SMALL), { rejected });
  Object.assign(data, { cents: { lunch: 2_500 }, photos: { lunch: SMALL } });
  await visits.assertNewDeviceReads(data);

  const { tab, refusal } = await visits.open(ann);
  assert.equal(refusal, null);
  await tab.evaluate(() => group.ring.deleteVault());
  await tab.close();
  await visits.assertNewDeviceGets('vault-deleted');
}

function liveWith(vaults: string): Promise<void> {
  return withBrowser({}, async browser => {
    const visits = new Visits(browser, vaults);
    try {
      await live(visits, await browser.newContext(), await browser.newContext());
    } finally {
      await visits.stop();
    }
  });
}

describe('the life of a group, with a restart before every visit', { concurrency: 2 }, () => {
  // `runtime/vault/group-life/life.sim` has such a life, and `vault.test.ts` a visit after a real restart.
  long(it)('on a folder', () => liveWith(temporaryFolder()));

  long(it)('on PostgreSQL', { skip: postgresSkipReason }, async t => {
    const postgres = await Postgres.start();
    t.after(() => postgres.stop());
    await liveWith(postgres.url);
  });
});
