import { expect } from 'chai';
import { keepersOf } from '../../../../src/services/files/keeping/record.ts';
import {
  checkTiming,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
} from '../../../../src/services/files/keeping/timing.ts';
import type { FileStatus } from '../../../../src/services/files/types.ts';
import { isLong } from '../../../support/scale.ts';
import type { Store } from './model/store.ts';
import type { Browser, Tab } from './model/tab.ts';
import { recordIn, shardOf, Model } from './model/model.ts';

const ID = 'a'.repeat(64);
const SIZE = 10_000;
const FILE_COUNT = isLong ? 5_000 : 400;

/** Hand-written scenarios on the model. `Model` checks the invariants throughout. */
class Scene {
  readonly world = new Model(1);
  readonly store: Store = this.world.newStore();

  /** Opens a tab in each of `count` new browsers. */
  async open(count: number, disk: { space?: number; capacityBytes?: number } = {}): Promise<Tab[]> {
    const { world } = this;
    const tabs = Array.from({ length: count }, () =>
      world.open(world.addBrowser(this.store, disk)),
    );
    await this.pass(5_000);
    return tabs;
  }

  /** Like `open`. The first tab then adds and pins the file. */
  async openWithFile(count: number): Promise<Tab[]> {
    const tabs = await this.open(count);
    await this.addPinned(tabs[0]!);
    return tabs;
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.clock.run(durationMs);
    expect(this.world.violations).to.eql([]);
  }

  /** Lets time pass, and returns the result of the call, the code of its error, or `pending`. */
  async result<T>(call: Promise<T>, withinMs = MINUTE_MS): Promise<T | string> {
    let result: T | string = 'pending';
    call.then(
      value => (result = value),
      (error: { code: string }) => (result = error.code),
    );
    await this.pass(withinMs);
    return result;
  }

  async addPinned(tab: Tab, options: Parameters<Tab['add']>[2] = {}): Promise<void> {
    const added = tab.add(ID, SIZE, options).then(() => tab.pin(ID, 'post'));
    expect(await this.result(added)).to.equal(undefined);
  }

  async state(tab: Tab): Promise<string> {
    const status = await this.result(tab.keeping.status(ID), 3_000);
    return typeof status === 'string' ? status : status.state;
  }

  /** The browsers whose disks have a good copy. */
  get holders(): Browser[] {
    return this.world.browsers.filter(({ volume }) => volume.keepsIntact(ID));
  }

  get keeperCount(): number {
    return keepersOf(recordIn(this.store, ID)!).length;
  }
}

describe('keeping files (on a model of the ring)', () => {
  let scene: Scene;
  let world: Model;
  beforeEach(() => {
    scene = new Scene();
    world = scene.world;
  });

  describe('copies', () => {
    it('go to browsers as they arrive, and kept reports each', async () => {
      const [tab] = await scene.openWithFile(1);
      const reports: string[] = [];
      const onProgress = ({ state, keepers }: FileStatus): void =>
        void reports.push(`${state} ${keepers.length}`);
      const kept = tab!.keeping.kept(ID, { onProgress });
      expect(await scene.result(kept, HOUR_MS)).to.equal('pending');
      await scene.open(1);
      expect(await scene.result(kept)).to.equal('pending');
      await scene.open(3);
      expect(await scene.result(kept)).to.equal(undefined);
      expect(reports).to.eql(['local 1', 'at-risk 2', 'kept 3']);
      expect(scene.holders).to.have.length(3);
    });

    it('count each browser once, however many tabs it has', async () => {
      const [tab] = await scene.open(1);
      const [second] = [world.open(tab!.browser), world.open(tab!.browser)];
      await scene.addPinned(second);
      expect(await scene.state(tab!)).to.equal('local');
    });

    it('leave the adder out with elsewhere, also in later repairs', async () => {
      const [tab, ...others] = await scene.open(4);
      await scene.addPinned(tab!, { elsewhere: true });
      expect(scene.holders).to.eql(others.map(({ browser }) => browser));
      world.close(others[0]!.browser);
      await scene.pass(HOUR_MS);
      expect(await scene.state(tab!)).to.equal('at-risk');
    });

    it('stay within the offered space, which own files do not use', async () => {
      const [tab] = await scene.open(3, { space: 2.5 * SIZE });
      const ids = ['1', '2', '3'].map(digit => digit.repeat(64));
      await scene.result(Promise.all(ids.map(id => tab!.add(id, SIZE))));
      expect(world.browsers.map(({ volume }) => volume.keptBytes() / SIZE)).to.eql([3, 2, 2]);
    });

    it('make kept reject with no-space if the other disks are full', async () => {
      const [tab] = await scene.open(1);
      await scene.open(2, { capacityBytes: SIZE - 1 });
      await scene.addPinned(tab!);
      expect(await scene.result(tab!.keeping.kept(ID))).to.equal('no-space');
      await scene.open(2);
      expect(await scene.result(tab!.keeping.kept(ID))).to.equal(undefined);
    });

    it('are handed over when a browser offers less, but not before others have them', async () => {
      const [, other] = await scene.openWithFile(3);
      const { browser } = other!;
      world.close(browser);
      browser.space = 0;
      world.open(browser);
      await scene.pass(DAY_MS);
      expect(scene.holders).to.include(browser);
      await scene.open(1);
      await scene.pass(DAY_MS);
      expect(scene.holders).to.have.length(3).and.not.include(browser);
    });

    it('are not handed over to a listed keeper that has lost its copy', async () => {
      const [tab, other] = await scene.open(2);
      await scene.addPinned(other!, { copies: 2 });
      const [third] = await scene.open(1, { space: 0 });
      tab!.browser.volume.copies.delete(ID);
      await scene.result(third!.add(ID, SIZE, { copies: 2, elsewhere: true }));
      expect(scene.holders).to.include(third!.browser);
    });
  });

  describe('repair', () => {
    it('replaces a keeper after ten minutes, and counts it again when it returns', async () => {
      const [tab] = await scene.openWithFile(6);
      const [, first, second] = scene.holders;
      world.close(first!);
      await scene.pass(9 * MINUTE_MS);
      expect([await scene.state(tab!), scene.keeperCount]).to.eql(['at-risk', 3]);
      await scene.pass(3 * MINUTE_MS);
      expect([await scene.state(tab!), scene.keeperCount]).to.eql(['kept', 4]);
      world.open(first!);
      world.close(second!);
      await scene.pass(HOUR_MS);
      expect([await scene.state(tab!), scene.keeperCount]).to.eql(['kept', 4]);
    });

    it('stops at twice the copies, until absent disks are lost', async () => {
      const [tab] = await scene.openWithFile(12);
      for (let round = 0; round < 3; round++) {
        for (const browser of scene.holders.slice(1)) world.close(browser);
        await scene.pass(HOUR_MS);
      }
      expect(scene.holders).to.have.length(6);
      await scene.pass(7.5 * DAY_MS);
      const { state, keepers } = (await scene.result(tab!.keeping.status(ID))) as FileStatus;
      expect([state, keepers.length]).to.eql(['kept', 3]);
    });

    it('says away and names the disks, then lost, and takes that back', async () => {
      const [tab] = await scene.open(1);
      const [reader] = await scene.open(1, { space: 0 });
      await scene.addPinned(tab!);
      world.close(tab!.browser);
      const absence = await scene.result(reader!.keeping.absence(ID), 3_000);
      expect(absence).to.include({ code: 'away' });
      expect(String(absence)).to.include(tab!.browser.volume.id);
      await scene.pass(8 * DAY_MS);
      expect(await scene.state(reader!)).to.equal('lost');
      expect(await scene.result(reader!.keeping.kept(ID))).to.equal('lost');
      world.open(tab!.browser);
      await scene.pass(5_000);
      expect(await scene.state(reader!)).to.equal('at-risk');
    });

    it('finds a flipped bit that no reader meets, and heals it', async () => {
      const [tab] = await scene.openWithFile(3);
      tab!.browser.volume.setPiece(ID, 1, 'rotten');
      await scene.pass(2 * DAY_MS);
      expect([scene.holders.length, scene.keeperCount]).to.eql([3, 3]);
    });

    it('does not count damaged copies, and heals one from the other', async () => {
      const [tab, other] = await scene.openWithFile(2);
      world.close(other!.browser);
      tab!.browser.volume.setPiece(ID, 0, 'missing');
      other!.browser.volume.setPiece(ID, 1, 'missing');
      await scene.pass(HOUR_MS);
      expect([await scene.state(tab!), scene.keeperCount]).to.eql(['away', 1]);
      world.open(other!.browser);
      await scene.pass(MINUTE_MS);
      expect([scene.holders.length, scene.keeperCount]).to.eql([2, 2]);
    });

    it(`reads no record one by one while ${FILE_COUNT} files rest`, async () => {
      const [tab] = await scene.open(3);
      const ids = Array.from({ length: FILE_COUNT }, () => world.newId());
      const adds = ids.map(id => tab!.add(id, SIZE, { copies: 1 }).then(() => tab!.pin(id, 'row')));
      await scene.result(Promise.all(adds), 2 * DAY_MS);
      const before = { ...world.counts };
      await scene.pass(DAY_MS);
      const spent = (what: string): number => (world.counts[what] ?? 0) - (before[what] ?? 0);
      // Each disk writes its row once an hour.
      expect([spent('writes'), spent('requests')]).to.satisfy(
        ([w, r]: number[]) => w! <= 3 * 25 && r === 0,
      );
      expect(spent('reads')).to.be.below(300);
    });
  });

  describe('garbage collection', () => {
    it('keeps an added file for two days, then deletes it, and begins anew with add', async () => {
      const [tab] = await scene.open(3);
      expect(await scene.result(tab!.pin(ID, 'post'))).to.equal('not-found');
      await scene.result(tab!.add(ID, SIZE), 2 * DAY_MS);
      expect(await scene.state(tab!)).to.equal('kept');
      await scene.pass(2 * DAY_MS);
      expect(scene.holders).to.eql([]);
      expect(await scene.result(tab!.pin(ID, 'post'))).to.equal('gone');
      expect(await scene.result(tab!.unpin(ID, 'post'))).to.equal(undefined);
      await scene.addPinned(tab!);
      await scene.pass(4 * DAY_MS);
      expect(await scene.state(tab!)).to.equal('kept');
    });

    it('commits either a pin or the drop that it races', async () => {
      const results = new Set<unknown>();
      for (let delayMs = 0; delayMs <= 300; delayMs += 50) {
        scene = new Scene();
        const [tab] = await scene.open(1);
        await scene.result(tab!.add(ID, SIZE), 1.6 * DAY_MS);
        const pinned = new Promise(resolve => {
          scene.world.onRead = (_, sortKey) => {
            const releasedMs =
              scene.world.clock.nowMs - (recordIn(scene.store, ID)?.releasedAt ?? Infinity);
            if (sortKey === `r/${ID}` && releasedMs >= DAY_MS) resolve(tab!.sleep(delayMs));
          };
        }).then(() => tab!.pin(ID, 'late'));
        const result = await scene.result(pinned, 3 * DAY_MS);
        expect(scene.holders).to.have.length(result === 'gone' ? 0 : 1);
        results.add(result);
      }
      expect([...results]).to.eql([undefined, 'gone']);
    });

    it('does not delete a file that another tab of the browser adds at that moment', async () => {
      const [tab] = await scene.open(1);
      const second = world.open(tab!.browser);
      await scene.result(tab!.add(ID, SIZE));
      const added = new Promise<void>(resolve => {
        world.onRead = (_, sortKey) => {
          if (sortKey === `r/${ID}` && recordIn(scene.store, ID)?.droppedAt) resolve();
        };
      }).then(() => second.add(ID, SIZE).then(() => second.pin(ID, 'post')));
      expect(await scene.result(added, 4 * DAY_MS)).to.equal(undefined);
      expect(scene.holders).to.have.length(1);
    });

    it('stores a file of 2 KiB in the ring, and no larger one', async () => {
      const [tab] = await scene.open(1);
      await scene.result(tab!.add(ID, 2048));
      await scene.result(tab!.add('b'.repeat(64), 2049));
      expect(await scene.result(tab!.keeping.locate(ID))).to.deep.include({
        bytes: new Uint8Array(2048),
      });
      expect([await scene.state(tab!), tab!.browser.volume.keptBytes()]).to.eql(['kept', 2049]);
    });
  });

  describe('lineages', () => {
    it('enters the files anew for 30 days when the network begins anew', async () => {
      const [tab] = await scene.openWithFile(3);
      world.stores.delete(scene.store);
      world.move(world.browsers, world.newStore());
      await scene.pass(MINUTE_MS);
      expect(await scene.state(tab!)).to.equal('kept');
      await scene.pass(30 * DAY_MS);
      expect(scene.holders).to.have.length(3);
      await scene.pass(3 * DAY_MS);
      expect(scene.holders).to.eql([]);
    });

    it('spreads a file that a returning keeper has entered anew', async () => {
      const [{ browser }] = (await scene.open(1)) as [Tab];
      await scene.addPinned(browser.tabs[0]!);
      world.close(browser);
      await scene.open(2);
      world.stores.delete(scene.store);
      world.move(world.browsers, world.newStore());
      await scene.pass(HOUR_MS);
      world.open(browser);
      await scene.pass(5 * MINUTE_MS);
      expect(scene.holders).to.have.length(3);
    });

    for (const kind of ['separate', 'continued']) {
      it(`keeps what a ${kind} network has pinned and the remaining one has dropped`, async () => {
        const [stayer, leaver] = await scene.open(2);
        await scene.result(stayer!.add(ID, SIZE));
        const other = world.newStore(kind === 'continued' ? scene.store : undefined);
        world.move([leaver!.browser], other);
        await scene.pass(MINUTE_MS);
        await scene.result(leaver!.pin(ID, 'post'), 4 * DAY_MS);
        expect(await scene.state(stayer!)).to.equal('gone');
        world.merge(other, scene.store, DAY_MS);
        await scene.pass(2 * DAY_MS);
        expect(scene.holders).to.have.length(2);
      });
    }

    it('enters a file anew over a malformed record', async () => {
      const [tab] = await scene.openWithFile(1);
      scene.store.write({ partition: shardOf(ID), sortKey: `r/${ID}`, value: { size: 'large' } });
      await scene.pass(DAY_MS);
      expect(await scene.state(tab!)).to.equal('local');
    });
  });

  describe('bad input', () => {
    it('refuses names of pins that are empty, too long or no strings', async () => {
      const [tab] = await scene.open(1);
      for (const name of ['', 'é'.repeat(257), 7 as unknown as string]) {
        expect(await scene.result(tab!.pin(ID, name))).to.equal('invalid-argument');
        expect(await scene.result(tab!.unpin(ID, name))).to.equal('invalid-argument');
      }
    });

    it('refuses a wrong timing', () => {
      expect(() => checkTiming({ absentMs: NaN })).to.throw('timing.absentMs must be a number');
      expect(() => checkTiming({ absent: 1_000 } as object)).to.throw('timing has no field absent');
    });

    it('ends kept when its signal fires or the files are closed', async () => {
      const [tab] = await scene.openWithFile(1);
      const controller = new AbortController();
      const first = tab!.keeping.kept(ID, { signal: controller.signal });
      const second = tab!.keeping.kept(ID);
      await scene.pass(MINUTE_MS);
      controller.abort({ code: 'aborted' });
      expect(await scene.result(first, 0)).to.equal('aborted');
      tab!.keeping.close();
      expect(await scene.result(second, 0)).to.equal('closed');
    });
  });
});
