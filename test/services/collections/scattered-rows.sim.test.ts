import assert from 'node:assert/strict';
import * as v from 'valibot';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { long } from '../../support/scale.ts';
import { MemoryStore } from './memory-store.ts';

const ROW = v.object({ id: v.number(), a: v.number(), b: v.number() });
const COUNT = 25_000;

/** Neighbours are far apart in both indexes. */
const ROWS = Array.from({ length: COUNT }, (_, id) => ({
  id,
  a: (id * 7_919) % 100_003,
  b: (id * id * 31) % 99_991,
}));

function open() {
  const store = new MemoryStore({ hasBatches: true });
  return { store, rows: collection(store, 'rows', { row: ROW, indexes: { a: ['a'], b: ['b'] } }) };
}

describe('insertAll of rows that are scattered over many runs', () => {
  it('fills its transactions and no run too much, and reports only stored rows', async () => {
    const { store, rows } = open();
    const lastStored: Promise<unknown>[] = [];
    const onProgress = (count: number): void => void lastStored.push(rows.get(count - 1));
    assert.equal(await rows.insertAll(ROWS, { onProgress }), COUNT);
    assert.ok(store.commitCount < COUNT / 200, `${store.commitCount} commits`);
    assert.ok(store.partitionNames().every(name => store.sizeOf(name) <= 241));
    assert.deepEqual(await Promise.all(lastStored), [ROWS[9_999], ROWS[19_999], ROWS.at(-1)]);
    assert.deepEqual(await rows.where({}).all(), ROWS);
    assert.equal(await rows.where({}).orderBy('b').count(), COUNT);
  });

  it('stores the first of two rows with one key', async () => {
    const { rows } = open();
    const twin = { id: 500, a: 0, b: 0 };
    await assert.rejects(rows.insertAll(ROWS.toSpliced(1_500, 0, twin)), { code: 'duplicate' });
    assert.deepEqual(await rows.get(500), ROWS[500]);
  });
});

describe('insertAll beside a reader of its runs, while these are still empty', () => {
  const rowsOf = (count: number, text: string) =>
    Array.from({ length: count }, (_, id) => ({ id, text }));

  /** A tab whose transactions wait for `read` once an import has made its runs. */
  function importingTab(store: MemoryStore, read: () => Promise<unknown>) {
    const formerCount = store.partitionNames().length;
    const newCount = (): number => store.partitionNames().length - formerCount;
    const runs = { madeCount: 0, leftCount: 0 };
    const readAndCount = async (): Promise<void> => {
      runs.madeCount = newCount();
      await read();
      runs.leftCount = newCount();
    };

    let reading: Promise<void> | undefined;
    const tab: PartitionStore = {
      ...store.newTab(),
      async transaction(work, options) {
        if (newCount() > 10) reading ??= readAndCount();
        await reading;
        return store.transaction(work, options);
      },
    };
    return { tab, runs };
  }

  const CASES = [
    ['more rows', rowsOf(20_000, '')],
    ['more bytes', rowsOf(700, 'x'.repeat(60_000))],
  ] as const;

  for (const [name, given] of CASES) {
    // The case with more bytes has the same story.
    const declare = name === 'more rows' ? long(it) : it;
    declare(
      `makes room again after a query has dropped them, for ${name} than a partition holds`,
      async () => {
        const store = new MemoryStore({ hasBatches: true, hasLargeTransactions: true });
        const read = collection(store, 'rows');
        await read.ready();
        const { tab, runs } = importingTab(store, () => read.where({}).count());

        assert.equal(await collection(tab, 'rows').insertAll(given), given.length);

        assert.ok(runs.leftCount < runs.madeCount / 4, JSON.stringify(runs));
        assert.equal(await read.where({}).count(), given.length);
      },
    );
  }

  it('keeps them during a recount of attachments, which follows the first opening', async () => {
    const store = new MemoryStore({ hasBatches: true });
    const options = { files: ['photo'] };
    const read = collection(store, 'rows', options);
    await read.ready();
    const { tab, runs } = importingTab(store, () => read.ready());

    await collection(tab, 'rows', options).insertAll(rowsOf(3_000, ''));

    assert.ok(runs.madeCount > 10);
    assert.equal(runs.leftCount, runs.madeCount);
  });
});
