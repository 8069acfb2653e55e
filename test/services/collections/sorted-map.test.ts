import { expect } from 'chai';
import {
  SortedMap,
  WHOLE,
  type MapEntry,
} from '../../../src/services/collections/ring/runs/sorted-map.ts';
import { compareKeys, encodeKey } from '../../../src/services/collections/model/sort-key.ts';
import { TabringError } from '../../../src/core/kernel/errors.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { seedsTo } from '../../support/scale.ts';

const NAME = 'map';

async function newMap(seed: number) {
  const random = new Random(seed);
  const store = new MemoryStore({ random: () => random.next() });
  const map = new SortedMap(store, NAME);
  await store.transaction(async tx => map.create(tx));
  return { store, map, random };
}

async function put(store: MemoryStore, map: SortedMap, key: string, value = 'x'): Promise<void> {
  await map.makeRoom([{ key, byteCount: value.length }]);
  await store.transaction(async tx => {
    const { run } = await map.locate(tx, key);
    run.put(key, value);
  });
}

async function remove(store: MemoryStore, map: SortedMap, key: string): Promise<void> {
  await store.transaction(async tx => {
    const { run } = await map.locate(tx, key);
    run.delete(key);
  });
}

/** By pages, from one side or the other. */
async function walk(map: SortedMap, limit: number, reverse: boolean): Promise<string[]> {
  const keys: string[] = [];
  for (let range: { from: string; to: string } | null = WHOLE; range !== null;) {
    const page = await map.page({ ...range, reverse, limit }, {});
    expect(page.entries.length).to.be.at.most(limit);
    keys.push(...page.entries.map(([key]) => key));
    range = page.rest;
  }
  return reverse ? keys.toReversed() : keys;
}

async function all(map: SortedMap): Promise<MapEntry[]> {
  const entries: MapEntry[] = [];
  for await (const page of map.pages(WHOLE, {})) entries.push(...page);
  return entries;
}

const runCount = (store: MemoryStore): number => store.sizeOf(NAME);

describe('a sorted map', () => {
  let conflictCount = 0;

  it('keeps the order of its keys over many runs, however it is read', async () => {
    const { store, map, random } = await newMap(1);
    const keys = Array.from({ length: 2_000 }, () => encodeKey([random.next()]));
    for (const key of keys) await put(store, map, key);
    const expected = keys.toSorted(compareKeys);
    expect(runCount(store)).to.be.within(8, 30);
    expect((await all(map)).map(([key]) => key)).to.deep.equal(expected);
    expect(await walk(map, 33, false)).to.deep.equal(expected);
    expect(await walk(map, 33, true)).to.deep.equal(expected);
    expect(await map.get(expected[1_000]!, {})).to.equal('x');
    expect(await map.get(encodeKey([2]), {})).to.equal(undefined);
  });

  for (const seed of seedsTo(5)) {
    it(`shows all that stays while several tabs write, and runs split (seed ${seed})`, () =>
      inVirtualTime(async () => {
        const { store, map, random } = await newMap(seed);
        const staying = Array.from({ length: 300 }, (_, index) => encodeKey([index]));
        for (const key of staying) await put(store, map, key);
        const tabs = [1, 2, 3, 4].map(() => new SortedMap(store, NAME));
        const writing = new Set(tabs);
        const writers = tabs.map(async (tab, index) => {
          for (let count = 0; count < 150; count++) {
            const key = encodeKey([random.below(300) + (index + 1) / 8]);
            if (random.next() < 0.7) await put(store, tab, key);
            else await remove(store, tab, key);
          }
          writing.delete(tab);
        });
        const readers = [false, true].map(async reverse => {
          const tab = new SortedMap(store, NAME);
          for (let count = 0; writing.size > 0 || count < 3; count++) {
            const keys = await walk(tab, 1 + random.below(100), reverse);
            expect(keys.filter(key => staying.includes(key))).to.deep.equal(staying);
            expect(new Set(keys).size).to.equal(keys.length);
          }
        });
        await Promise.all(writers);
        await Promise.all(readers);
        expect(runCount(store)).to.be.above(2);
        conflictCount += store.conflictCount;
      }));
  }

  it('had splits in the way of writes in these tests', () => {
    expect(conflictCount).to.be.above(0);
  });

  it('does not grow when it is filled at one end and emptied at the other', async () => {
    const { store, map } = await newMap(3);
    let first = 0;
    for (let last = 0; last < 3_000; last++) {
      await put(store, map, encodeKey([last]));
      if (last - first < 300) continue;
      const { entries } = await map.page({ ...WHOLE, limit: 10 }, {});
      for (const [key] of entries) await remove(store, map, key);
      first += entries.length;
    }
    expect(runCount(store)).to.be.at.most(6);
    expect(store.partitionNames()).to.have.length(runCount(store) + 1);
  });

  it('has short runs of large values', async () => {
    const { store, map } = await newMap(4);
    const value = 'x'.repeat(500_000);
    for (let count = 0; count < 30; count++) await put(store, map, encodeKey([count]), value);
    expect(runCount(store)).to.be.above(6);
    expect(await all(map)).to.have.length(30);
  });
});

describe('a sorted map that makes room for an import', () => {
  const planned = (from: number) =>
    Array.from({ length: 1_000 }, (_, index) => ({ key: encodeKey([from + index]), byteCount: 1 }));

  async function mostInOneRun(map: SortedMap, from: number): Promise<number> {
    const counts = new Map<string, number>();
    for (const { key } of planned(from)) {
      const { name } = await map.knownRunOf(key);
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    return Math.max(...counts.values());
  }

  for (const code of ['timeout', 'outcome-unknown'] as const) {
    it(`has room although a split ends with ${code}`, () =>
      inVirtualTime(async () => {
        const { store, map } = await newMap(1);
        const transaction = store.transaction.bind(store);
        let count = 0;
        store.transaction = async (work, options) => {
          if (++count !== 2) return transaction(work, options); // The first one claims the run.
          if (code === 'outcome-unknown') await transaction(work, options);
          throw new TabringError(code, 'the ring is busy');
        };
        await map.makeRoom(planned(0));
        expect(await mostInOneRun(map, 0)).to.be.at.most(240);
      }));
  }

  for (const where of ['the same', 'another']) {
    it(`has room although ${where} tab splits the run for other rows`, () =>
      inVirtualTime(async () => {
        const { store, map } = await newMap(1);
        const other = where === 'another' ? new SortedMap(store, NAME) : map;
        await Promise.all([map.makeRoom(planned(0)), other.makeRoom(planned(1_000))]);
        expect(await mostInOneRun(map, 0)).to.be.at.most(240);
        expect(await mostInOneRun(other, 1_000)).to.be.at.most(240);
      }));
  }
});
