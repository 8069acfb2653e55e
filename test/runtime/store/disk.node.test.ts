import { describe, it } from 'node:test';
import { expect } from 'chai';
import type { PeerStore } from '../../../src/runtime/store/peer-store.ts';
import { long } from '../../support/scale.ts';
import { withLab } from '../../system/tabs/harness.ts';
import type {} from '../../system/tabs/pages/stores.ts';
import type { Tab } from '../../../scripts/lab/tab.ts';

/**
 * What a page alone cannot try: a disk that is really full, a tab and a browser that are killed.
 * Each tab claims the store of its own peer as a joining tab does.
 */
const PAGE = '/test/system/tabs/pages/stores.html';

type Found = {
  readonly peer: string;
  readonly isNew: boolean;
  readonly incarnation: number;
  readonly keys: readonly string[];
};

/** Claims and opens a store, and leaves both with the page for `write`. */
function claim(tab: Tab): Promise<Found> {
  return tab.evaluate(async () => {
    const { store, isNew } = (await window.claimStore({ network: 'disk' }))!;
    const { peer, incarnation, records } = await store.open();
    Object.assign(globalThis, { store });
    return { peer, isNew, incarnation, keys: records.map(record => record.key) };
  });
}

/** One write of incompressible bytes, in records of a megabyte; the outcome is `ok` or the error's code. */
function write(tab: Tab, key: string, bytes: number): Promise<string> {
  return tab.evaluate(
    async options => {
      const { store } = globalThis as unknown as { store: PeerStore };
      const value = new Uint8Array(options.bytes);
      for (let start = 0; start < options.bytes; start += 65_536) {
        crypto.getRandomValues(value.subarray(start, start + 65_536));
      }
      const changes = [];
      for (let start = 0; start < options.bytes; start += 1_000_000) {
        const name = start === 0 ? options.key : `${options.key} from ${start}`;
        const part = value.subarray(start, start + 1_000_000);
        changes.push({ table: 'items' as const, key: name, value: part });
      }
      return store.write(changes, 'strict').then(
        () => 'ok',
        (error: { code: string }) => error.code,
      );
    },
    { key, bytes },
  );
}

/** Records in each of the writes that a kill may come between. */
const PARTS = 20;

/** Numbers its writes, each of which is as many records of that number; counts those confirmed. */
function writeForEver(tab: Tab): Promise<void> {
  return tab.evaluate(partCount => {
    const { store } = globalThis as unknown as { store: PeerStore };
    let issued = 0;
    const write = async (): Promise<void> => {
      const number = ++issued;
      const changes = Array.from({ length: partCount }, (_, i) => {
        return { table: 'items' as const, key: String(i), value: [number, 'x'.repeat(i * 50)] };
      });
      await store.write(changes, 'strict');
      Reflect.set(globalThis, 'confirmed', number);
      void write();
    };
    for (let i = 0; i < 4; i++) void write(); // Several at once, of which some share transactions.
  }, PARTS);
}

async function readNumbers(tab: Tab): Promise<{ values: number[]; damagedCount: number }> {
  return tab.evaluate(async () => {
    const { store } = (await window.claimStore({ network: 'disk' }))!;
    const { records, damaged } = await store.open();
    return {
      values: records.map(({ value }) => (value as [number])[0]),
      damagedCount: damaged.length,
    };
  });
}

/** The items of a store that is killed while it compacts. */
const ITEM_COUNT = 3_000;

/**
 * Writes all items in rounds, a hundred at a time, into a store that compacts all the time. Every tenth is large.
 * Notes the last confirmed write, and the number of blocks that were written.
 */
function compactForEver(tab: Tab): Promise<void> {
  return tab.evaluate(async count => {
    const layout = { journalBytes: 1, blockBytes: 1_000, largeBytes: 100 };
    const store = new window.IndexedDbStore({
      network: 'disk',
      peer: 'compacting' as never,
      layout,
    });
    await store.open();
    let blockCount = 0;
    const { put } = IDBObjectStore.prototype;
    IDBObjectStore.prototype.put = function (...given) {
      if (this.name === 'blocks') Reflect.set(globalThis, 'blockCount', ++blockCount);
      return put.apply(this, given);
    };
    const write = async (number: number): Promise<void> => {
      const changes = Array.from({ length: 100 }, (_, i) => ({
        table: 'items' as const,
        key: String(i * (count / 100) + (number % (count / 100))),
        value: { number, value: new Uint8Array((i + number) % 10 === 0 ? 200 : 20) },
      }));
      await store.write(changes, 'strict');
      Reflect.set(globalThis, 'confirmed', number);
      void write(number + 1);
    };
    void write(0);
  }, ITEM_COUNT);
}

describe('stores on a real disk', () => {
  it('say that it is full, lose nothing, and take what fits after they are opened again', () =>
    withLab({}, async lab => {
      const browser = await lab.launch({ profile: true });
      const tab = await browser.openTab(PAGE);
      const session = await browser.context.newCDPSession(tab.page);
      await session.send('Storage.overrideQuotaForOrigin', {
        origin: new URL(lab.url).origin,
        quotaSize: 3_000_000,
      });
      await claim(tab);
      expect(await write(tab, 'small', 1_000)).to.equal('ok');
      expect(await write(tab, 'large', 8_000_000)).to.equal('store-full');
      expect(await write(tab, 'behind it', 1)).to.equal('store-full');
      const keys = await tab.evaluate(async () => {
        const { store } = globalThis as unknown as { store: PeerStore };
        return (await store.open()).records.map(record => record.key);
      });
      expect(keys).to.deep.equal(['small']);
      expect(await write(tab, 'also small', 1_000)).to.equal('ok');
    }));

  it('go to another tab when theirs is killed, with all that was written', () =>
    withLab({}, async lab => {
      const browser = await lab.launch();
      const [one, two] = await browser.openTabs(2, PAGE);
      const first = await claim(one!);
      expect(await write(one!, 'a', 1_000)).to.equal('ok');
      const second = await claim(two!);
      expect(second.isNew).to.equal(true);
      expect(second.peer).not.to.equal(first.peer);
      await one!.kill();
      const three = await browser.openTab(PAGE);
      const { peer } = first;
      expect(await claim(three)).to.deep.equal({ peer, isNew: false, incarnation: 2, keys: ['a'] });
    }));

  // The browser that is killed at work keeps its confirmed writes too.
  long(it)('outlive a browser that is killed the moment a strict write is confirmed', () =>
    withLab({}, async lab => {
      const browser = await lab.launch({ profile: true });
      const tab = await browser.openTab(PAGE);
      const { peer } = await claim(tab);
      for (const key of ['a', 'b', 'c']) expect(await write(tab, key, 100_000)).to.equal('ok');
      await browser.kill();
      const again = await lab.launch({ profile: browser.profile! });
      const found = await claim(await again.openTab(PAGE));
      expect(found).to.deep.equal({ peer, isNew: false, incarnation: 2, keys: ['a', 'b', 'c'] });
    }),
  );

  it('lose nothing when the browser is killed in the middle of a compaction', () =>
    withLab({}, async lab => {
      const browser = await lab.launch({ profile: true });
      const tab = await browser.openTab(PAGE);
      await compactForEver(tab);
      // By then blocks are being replaced, and each write carries a portion of a compaction.
      const isBusy = (): boolean =>
        Number(Reflect.get(globalThis, 'confirmed')) > 70 &&
        Number(Reflect.get(globalThis, 'blockCount')) > 250;
      await tab.waitFor(isBusy, { timeoutMs: 30_000 });
      const confirmed = await tab.evaluate(() => Number(Reflect.get(globalThis, 'confirmed')));
      await browser.kill();
      const again = await (await lab.launch({ profile: browser.profile! })).openTab(PAGE);
      const { numbers, damaged } = await again.evaluate(async () => {
        const store = new window.IndexedDbStore({ network: 'disk', peer: 'compacting' as never });
        await store.open();
        const image = await store.read();
        const pairs = image.records.map(
          ({ key, value }) => [Number(key), (value as { number: number }).number] as const,
        );
        return { numbers: pairs, damaged: image.damaged };
      });
      expect(damaged).to.deep.equal([]);
      expect(numbers).to.have.length(ITEM_COUNT);
      const last = Math.max(...numbers.map(([, number]) => number));
      expect(last).to.be.at.least(confirmed);
      // Each key has the last write before the kill that names it.
      const round = ITEM_COUNT / 100;
      const wrong = numbers.filter(
        ([key, number]) => number !== last - ((last - (key % round)) % round),
      );
      expect(wrong).to.deep.equal([]);
    }));

  for (const whom of ['tab', 'browser'] as const) {
    const test = whom === 'tab' ? long(it) : it;
    test(`hold whole writes only, and all that were confirmed, of a ${whom} killed at work`, () =>
      withLab({}, async lab => {
        const browser = await lab.launch({ profile: true });
        const tab = await browser.openTab(PAGE);
        await claim(tab);
        await writeForEver(tab);
        await tab.waitFor(() => Number(Reflect.get(globalThis, 'confirmed')) > 40, {
          timeoutMs: 10_000,
        });
        const confirmed = await tab.evaluate(() => Number(Reflect.get(globalThis, 'confirmed')));
        await (whom === 'tab' ? tab : browser).kill();
        const next = whom === 'tab' ? browser : await lab.launch({ profile: browser.profile! });
        const { values, damagedCount } = await readNumbers(await next.openTab(PAGE));
        expect(damagedCount).to.equal(0);
        expect(values).to.have.length(PARTS);
        expect(new Set(values).size, `torn: ${values.join(' ')}`).to.equal(1);
        expect(values[0]).to.be.at.least(confirmed);
      }));
  }
});
