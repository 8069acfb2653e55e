import assert from 'node:assert/strict';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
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
