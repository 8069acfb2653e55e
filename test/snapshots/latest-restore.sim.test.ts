import assert from 'node:assert/strict';
import { mock } from 'node:test';
import type { Tabring } from '../../src/index.ts';
import { backUp, type RestoreOptions } from '../../src/snapshots/index.ts';
import { EPOCH_MS } from '../support/storm.ts';
import { CONTINUING, World } from '../support/world.ts';
import { bytesOf, restoredTab } from './world.ts';

const DAY_MS = 86_400_000;

/** A network of one browser, with a backup in which `key` is 'backup'. */
class Shop extends World {
  backup: Uint8Array = new Uint8Array();

  static run(test: (shop: Shop, first: Tabring) => Promise<void>): Promise<void> {
    const shop = new Shop({ join: CONTINUING, epochMs: EPOCH_MS, hasManyFounders: true });
    const story = async (): Promise<void> => {
      const first = await shop.join();
      await first.put('key', 'backup');
      shop.backup = await bytesOf(backUp(first));
      await test(shop, first);
    };
    return shop.sim.drive(story, { withinMs: 30 * DAY_MS });
  }

  /** A day later, in a new browser whose clock may be wrong. */
  async restore(options: Partial<RestoreOptions> = {}, aheadMs = 0): Promise<Tabring> {
    await this.sim.sleep(DAY_MS);
    const clock = mock.method(Date, 'now', () => EPOCH_MS + this.sim.nowMs + aheadMs);
    const restoring = restoredTab(this.sim, this.backup, { replace: true, ...options });
    return this.sim.join(CONTINUING, await restoring.finally(() => clock.mock.restore()));
  }

  /** Writes, and closes the tab. */
  async lastWrite(ring: Tabring): Promise<void> {
    await ring.put('key', 'discarded');
    await ring.put('added', 'discarded');
    this.sim.close(ring);
  }

  /** A second browser is left alone, and continues. */
  async continued(ring: Tabring, { forGood = false } = {}): Promise<Tabring> {
    const other = await this.join();
    await this.sim.sleep(20_000);
    for (const one of [other, ring]) this.sim.crash(one);
    await this.sim.sleep(DAY_MS);
    const alone = await this.sim.reload(other);
    await this.until(() => alone.missing?.canContinue === true, 60_000);
    await alone.continueWithout({ forGood });
    return alone;
  }

  /** The tab returns, gives way to the restore, and brings none of its writes. */
  async expectRetired(tab: Tabring, restored: Tabring): Promise<void> {
    const [former, latest] = [tab.lineage.id, restored.lineage.id];
    const ring = await this.sim.reload(tab);
    await this.until(() => ring.lineage.id === latest, 30_000);
    await this.sim.sleep(20_000);
    assert.deepEqual(
      [restored.lineage.id, await ring.get('key'), await ring.get('added'), await ring.conflicts()],
      [latest, 'backup', undefined, []],
    );
    assert.equal(await ring.lineage.hasMerged(former), true);
  }
}

describe('the latest restore', () => {
  for (const [name, options] of Object.entries({
    'a continuation': {},
    'a continuation for good': { forGood: true },
  })) {
    it(`retires ${name} that it does not know`, () =>
      Shop.run(async (shop, first) => {
        const alone = await shop.continued(first, options);
        await shop.lastWrite(alone);
        await shop.expectRetired(alone, await shop.restore());
      }));
  }

  it('retires an earlier restore, also from a continuation of its own', () =>
    Shop.run(async (shop, first) => {
      shop.sim.close(first);
      const earlier = await shop.restore();
      await shop.lastWrite(earlier);
      await shop.expectRetired(earlier, await shop.continued(await shop.restore()));
    }));

  it('retires one with a clock of next year, if it names that one', () =>
    Shop.run(async (shop, first) => {
      shop.sim.close(first);
      const earlier = await shop.restore({}, 365 * DAY_MS);
      await shop.lastWrite(earlier);
      await shop.expectRetired(earlier, await shop.restore({ retire: [earlier.lineage.id] }));
    }));

  it('knows its root from the backup of a restore', () =>
    Shop.run(async (shop, first) => {
      const alone = await shop.continued(first);
      await shop.lastWrite(alone);
      const earlier = await shop.restore();
      shop.backup = await bytesOf(backUp(earlier));
      shop.sim.destroy(earlier);
      await shop.expectRetired(alone, await shop.restore());
    }));

  it('takes in the data of a larger network that strangers have founded, and stays', () =>
    Shop.run(async (shop, first) => {
      shop.sim.close(first);
      const closed = await shop.restore();
      const { id } = closed.lineage;
      shop.sim.close(closed);
      const strangers = [await shop.join({ mayFound: 'always' }), ...(await shop.joinAll(2))];
      await strangers[0]!.put('added', 'stranger');
      await shop.sim.sleep(11 * 60_000);
      const ring = await shop.sim.reload(closed);
      await shop.until(() => strangers.every(one => one.lineage.id === id), 60_000);
      assert.deepEqual([await ring.get('key'), await ring.get('added')], ['backup', 'stranger']);
    }));
});
