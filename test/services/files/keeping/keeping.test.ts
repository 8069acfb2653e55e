import { expect } from 'chai';
import { DISKS } from '../../../../src/services/files/keeping/disk-row.ts';
import { keepersOf } from '../../../../src/services/files/keeping/record.ts';
import { partitionOf } from '../../../../src/services/files/keeping/rows.ts';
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
const OTHER = 'b'.repeat(64);
const YEAR_MS = 365 * DAY_MS;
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

    it('of a small file count as those of a large one, and can come from the ring', async () => {
      const [adder] = await scene.open(1);
      const [other] = await scene.open(1, { space: 0 });
      await scene.result(adder!.add(ID, 100, { elsewhere: true }));
      const kept = other!.keeping.kept(ID);
      expect(await scene.result(kept)).to.equal('pending');
      world.close(adder!.browser);
      await scene.open(2);
      expect([await scene.result(kept), await scene.state(other!)]).to.eql(['pending', 'at-risk']);
      await scene.open(1);
      expect(await scene.result(kept)).to.equal(undefined);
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

    it('goes on however many people leave for good, and lists at most twice the copies', async () => {
      await scene.openWithFile(4);
      for (let turn = 0; turn < 12; turn++) {
        world.replace(scene.holders.toSorted((a, b) => a.joinedMs - b.joinedMs)[0]!);
        await scene.pass(15 * MINUTE_MS);
        expect(scene.holders, `after ${turn + 1} departures`).to.have.length(3);
        expect(Object.keys(recordIn(scene.store, ID)!.holders)).to.have.length.at.most(6);
      }
    });

    it('counts a keeper again that has lost its place in the record', async () => {
      const [stayer, first] = await scene.open(2);
      await scene.addPinned(stayer!, { copies: 2 });
      for (let turn = 0; turn < 3; turn++) {
        const keeper = scene.holders.at(-1)!;
        await scene.open(1);
        world.close(keeper);
        await scene.pass(15 * MINUTE_MS);
      }
      expect(recordIn(scene.store, ID)!.holders).not.to.have.property(first!.browser.volume.id);
      world.close(scene.holders.at(-1)!);
      await scene.pass(HOUR_MS);
      const back = world.open(first!.browser);
      await scene.pass(MINUTE_MS);
      expect(await scene.state(back)).to.equal('kept');
    });

    it('takes a file from the cache of a reader when no keeper is present', async () => {
      const [adder] = await scene.openWithFile(1);
      const [reader] = await scene.open(1, { space: 0 });
      const copy = structuredClone(adder!.browser.volume.copies.get(ID)!);
      reader!.browser.volume.copies.set(ID, { ...copy, retention: 'cache' });
      world.close(adder!.browser);
      await scene.open(3);
      await scene.pass(15 * MINUTE_MS);
      expect(scene.holders).to.have.length(4).and.not.include(reader!.browser);
    });

    it('says away and names the disks, then lost, and takes that back', async () => {
      const [tab] = await scene.open(1);
      const [reader] = await scene.open(1, { space: 0 });
      await scene.addPinned(tab!);
      world.close(tab!.browser);
      const inspecting = reader!.keeping.inspect(ID).then(inspection => inspection.absence);
      const absence = await scene.result(inspecting, 3_000);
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

    it('heals a damaged copy although the ring has failed at that moment', async () => {
      const [tab] = await scene.openWithFile(3);
      world.failureRatio = 1;
      tab!.browser.volume.setPiece(ID, 1, 'missing');
      await scene.pass(1_000);
      world.failureRatio = 0;
      await scene.pass(10 * MINUTE_MS);
      expect(scene.holders).to.have.length(3);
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
              tab!.time.now() - (recordIn(scene.store, ID)?.releasedAt ?? Infinity);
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
      expect([await scene.state(tab!), tab!.browser.volume.keptBytes()]).to.eql(['local', 4097]);
      expect([...scene.store.range(shardOf('b'), { prefix: 'b/' })]).to.eql([]);
    });

    it('ends a temporary pin after a day, unless it has become a lasting one', async () => {
      const [tab] = await scene.open(3);
      await scene.result(tab!.add(OTHER, SIZE, { pin: 'post' }));
      await scene.addPinned(tab!, { pin: 'post' });
      await scene.result(tab!.add(ID, SIZE, { pin: 'post' }), 4 * DAY_MS);
      expect(world.browsers.map(({ volume }) => volume.keptBytes())).to.eql([SIZE, SIZE, SIZE]);
      expect(await scene.state(tab!)).to.equal('kept');
    });
  });

  describe('freeing', () => {
    it('deletes a file on all present disks at once, unless it has any pin', async () => {
      const [tab, other] = await scene.open(3);
      await scene.addPinned(tab!, { pin: 'post' });
      await scene.result(Promise.all([other!.pin(ID, 'site'), other!.add(OTHER, SIZE)]));
      const free = (name: string): Promise<unknown> =>
        scene.result(
          tab!.unpin(ID, name).then(() => tab!.keeping.free([ID, OTHER])),
          3_000,
        );
      await free('post');
      expect(scene.holders).to.have.length(3);
      await free('site');
      expect(world.browsers.map(({ volume }) => volume.keptBytes())).to.eql([SIZE, SIZE, SIZE]);
      expect(await scene.state(tab!)).to.equal('gone');
    });

    it('loses no file that is pinned or added at any moment of it', async () => {
      const results = new Set<unknown>();
      for (let delayMs = 0; delayMs <= 1_000; delayMs += 50) {
        for (const adds of [false, true]) {
          scene = new Scene();
          const [tab, other] = await scene.open(3);
          await scene.addPinned(tab!, { pin: 'post' });
          void tab!.unpin(ID, 'post').then(() => tab!.keeping.free([ID]));
          const racing = other!.sleep(delayMs).then(async () => {
            if (adds) await other!.add(ID, SIZE, { pin: 'new' });
            await other!.pin(ID, 'new');
          });
          const result = await scene.result(racing, 5 * MINUTE_MS);
          expect(result).to.be.oneOf(adds ? [undefined] : [undefined, 'gone']);
          expect(scene.holders, `${delayMs} ms`).to.have.length(result === 'gone' ? 0 : 3);
          results.add(result);
        }
      }
      expect([...results]).to.eql([undefined, 'gone']);
    });

    it('makes room for the next file at once', async () => {
      const [tab] = await scene.open(2, { space: SIZE });
      await scene.addPinned(tab!, { pin: 'post', copies: 2 });
      await scene.pass(HOUR_MS);
      const next = async (): Promise<void> => {
        await tab!.unpin(ID, 'post');
        await tab!.keeping.free([ID]);
        await tab!.add(OTHER, SIZE, { copies: 2 });
        await tab!.keeping.kept(OTHER);
      };
      expect(await scene.result(next())).to.equal(undefined);
    });
  });

  describe('a wrong clock', () => {
    it('that jumps ahead in a lone browser deletes nothing early', async () => {
      const [tab] = await scene.open(1);
      await scene.result(tab!.add(ID, SIZE));
      for (let jump = 1; jump <= 7; jump++) {
        world.setClock(tab!.browser, jump * YEAR_MS);
        await scene.pass(6.5 * HOUR_MS);
      }
      expect(await scene.state(tab!)).to.equal('local');
      await scene.pass(2 * DAY_MS);
      expect(scene.holders).to.eql([]);
    });

    it('that was behind does not shorten the 30 days of a file that is entered anew', async () => {
      const [tab] = await scene.openWithFile(1);
      world.setClock(tab!.browser, -YEAR_MS);
      const store = world.newStore();
      world.stores.delete(scene.store);
      world.move([tab!.browser], store);
      await scene.pass(HOUR_MS);
      for (let i = 0; i < 2; i++) world.open(world.addBrowser(store));
      await scene.pass(5 * DAY_MS);
      expect(await scene.state(tab!)).to.equal('kept');
    });

    it('that was behind does not end the pin of an add early', async () => {
      const [tab] = await scene.open(1);
      world.setClock(tab!.browser, -YEAR_MS);
      await scene.result(tab!.add(ID, SIZE));
      world.setClock(tab!.browser, 0);
      await scene.open(2);
      await scene.pass(13 * HOUR_MS);
      await scene.result(tab!.keeping.free([ID]));
      expect(scene.holders).to.have.length(3);
    });

    it('that was ahead neither keeps garbage nor an absent keeper', async () => {
      const [tab] = await scene.open(1);
      world.setClock(tab!.browser, YEAR_MS);
      await scene.addPinned(tab!, { copies: 1 });
      await scene.result(tab!.add(OTHER, SIZE));
      const [reader] = await scene.open(1, { space: 0 });
      const copy = structuredClone(tab!.browser.volume.copies.get(ID)!);
      reader!.browser.volume.copies.set(ID, { ...copy, retention: 'cache' });
      world.close(tab!.browser);
      await scene.open(1);
      await scene.pass(15 * MINUTE_MS);
      expect(await scene.state(reader!)).to.equal('kept');
      await scene.pass(8 * DAY_MS);
      expect(await scene.result(reader!.keeping.status(OTHER))).to.equal('gone');
      expect(scene.store.rows(DISKS).size).to.equal(2);
    });
  });

  describe('a page', () => {
    it('asks before it closes while it has the only copy, also after a reload', async () => {
      world.asksBeforeClose = true;
      const [first] = await scene.open(1);
      await scene.result(first!.add(OTHER, SIZE, { copies: 1 }));
      expect(first!.holdCount).to.equal(0);
      await scene.addPinned(first!);
      expect(first!.holdCount).to.equal(1);
      world.close(first!.browser);
      const reloaded = world.open(first!.browser);
      await scene.pass(5_000);
      expect(reloaded.holdCount).to.equal(1);
      await scene.open(1);
      await scene.pass(MINUTE_MS);
      expect([scene.holders.length, reloaded.holdCount]).to.eql([2, 0]);
    });
  });

  describe("the note of a file's only copy", () => {
    /** Ann adds the file alone, and closes her tab. With `hasCompany`, Bob has opened the files before. */
    async function leaveFile({ hasCompany = true } = {}) {
      const [first, bob] = await scene.open(hasCompany ? 2 : 1);
      const { browser } = first!;
      const notes = (browser.soleIds = new Set<string>());
      if (bob) world.close(bob.browser);
      world.close(browser);

      await scene.result(world.open(browser).add(ID, SIZE, { hold: 'photo' }));
      await scene.pass(1_000);
      world.close(browser);
      return { browser, notes };
    }

    it('outlasts visits alone, and ends when another browser keeps the file', async () => {
      const { browser, notes } = await leaveFile();
      expect([...notes]).to.eql([ID]);

      world.open(browser);
      await scene.pass(MINUTE_MS);
      expect([...notes]).to.eql([ID]);

      await scene.open(1);
      await scene.pass(MINUTE_MS);
      expect([scene.holders.length, notes.size]).to.eql([2, 0]);
    });

    it('ends at the next visit if the file was freed meanwhile', async () => {
      const { browser, notes } = await leaveFile();
      const [other] = await scene.open(1);
      await scene.result(other!.keeping.free([ID]));
      world.close(other!.browser);
      expect([...notes]).to.eql([ID]);

      world.open(browser);
      await scene.pass(MINUTE_MS);
      expect(notes.size).to.equal(0);
    });

    it('ends as soon as the file is freed, although its add has pinned it for a day', async () => {
      const { browser, notes } = await leaveFile();
      await scene.result(world.open(browser).keeping.free([ID]));
      expect(notes.size).to.equal(0);

      await scene.pass(MINUTE_MS);
      expect([scene.holders.length, notes.size]).to.eql([1, 0]);
    });

    it('comes back when the file is pinned again, at once if this tab pins it', async () => {
      const { browser, notes } = await leaveFile();
      const ann = world.open(browser);
      const [bob] = await scene.open(1, { space: 0 });
      await scene.result(ann.keeping.free([ID]));
      expect(notes.size).to.equal(0);

      const pinned = ann.pin(ID, 'post').then(() => [...notes]);
      expect(await scene.result(pinned)).to.eql([ID]);
      expect([...notes]).to.eql([ID]);

      await scene.result(ann.unpin(ID, 'post'));
      expect(notes.size).to.equal(0);

      // The model's tabs share a module, so Bob writes the row as a page of another browser would.
      const pinning = bob!.port.transaction(async tx =>
        tx.partition(partitionOf(ID)).put(`p/${ID}/post`, true),
      );
      await scene.result(pinning, 5_000);
      expect([...notes]).to.eql([ID]);
    });

    /** Ann and Bob are present, and both keep the file. */
    async function shareFile({ hasFullVault }: { hasFullVault: boolean }) {
      const browsers = [world.addBrowser(scene.store), world.addBrowser(scene.store)];
      for (const browser of browsers) Object.assign(browser, { hasFullVault, soleIds: new Set() });

      const [ann] = browsers.map(browser => world.open(browser));
      await scene.pass(5_000);
      await scene.addPinned(ann!);
      expect(scene.holders).to.have.length(2);

      return { browsers, counts: () => browsers.map(({ soleIds }) => soleIds!.size) };
    }

    it('goes to the holder that stays longest, if the vault lacks the file', async () => {
      const { browsers, counts } = await shareFile({ hasFullVault: true });
      const [ann, bob] = browsers;
      expect(counts()).to.eql([0, 0]);

      world.close(ann!);
      await scene.pass(8_000);
      expect(counts()).to.eql([0, 1]);

      world.close(bob!);
      world.open(bob!);
      for (let step = 0; step < 100; step++) {
        await scene.pass(100);
        expect(counts()).to.eql([0, 1]);
      }

      world.open(ann!);
      await scene.pass(10_000);
      expect(counts()).to.eql([0, 0]);

      world.close(bob!);
      await scene.pass(8_000);
      expect(counts()).to.eql([1, 0]);
    });

    it('is there for a logout that follows that of the other holder at once', async () => {
      const { browsers, counts } = await shareFile({ hasFullVault: true });
      world.close(browsers[0]!);
      await scene.pass(1_000);

      const reviewed = browsers[1]!.tabs[0]!.beforeLogout().then(counts);
      expect(await scene.result(reviewed)).to.eql([0, 1]);
    });

    it('is not left for an absent keeper in a network without a vault', async () => {
      const { browsers, counts } = await shareFile({ hasFullVault: false });
      world.close(browsers[0]!);
      await scene.pass(HOUR_MS);
      expect(counts()).to.eql([0, 0]);
    });

    it('is not left by the only browser of a network', async () => {
      expect((await leaveFile({ hasCompany: false })).notes.size).to.equal(0);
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
