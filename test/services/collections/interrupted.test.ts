import { expect } from 'chai';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { TabringError } from '../../../src/index.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, task, TASK, until, type Task } from './tasks.ts';

const ROW_COUNT = 300;
const OPTIONS = { row: TASK, indexes: { due: ['due'] } } as const;

/** A query over two runs; another tab changes one row after the first run has been read. */
async function withMove(id: string, due: string) {
  const store = new MemoryStore();
  const writer = collection(store, 'tasks', OPTIONS);
  const ids = Array.from({ length: ROW_COUNT }, (_, i) => String(100 + i));
  await writer.insertAll(ids.map(each => task(each, { due: each })));
  let isMoved = false;
  const reader: PartitionStore = {
    ...store.newTab(),
    partition: name => ({
      ...store.partition(name),
      range: async range => {
        const page = await store.partition(name).range(range);
        if (isMoved || page.entries.length < ROW_COUNT / 3) return page;
        isMoved = true;
        await writer.update(id, { due });
        return page;
      },
    }),
  };
  return collection(reader, 'tasks', OPTIONS).where({}).orderBy('due');
}

describe('a row that moves to another run while a query reads both', () => {
  it('is on the page once', async () => {
    const { rows } = await (await withMove('100', '999')).page({ size: 1_000 });
    expect(rows.filter(({ id }) => id === '100')).to.deep.equal([task('100', { due: '999' })]);
  });

  it('is not missing from what an observer is told', async () => {
    const query = await withMove('399', '000');
    const over = new AbortController();
    const rows = await new Promise<readonly Task[]>(tell => {
      query.observe(tell, { size: 1_000, signal: over.signal });
    });
    over.abort();
    expect([rows.length, rows[0]?.id]).to.deep.equal([ROW_COUNT, '399']);
  });
});

describe('a new index whose build has given up because the ring was away', () => {
  it('is completed when it is asked for again', async () => {
    const store = new MemoryStore();
    await collection(store, 'tasks', { row: TASK }).insert(task('a'));
    let count = 0;
    const ring: PartitionStore = {
      // News of the schema would have the collection look again, too.
      partition: name => ({ ...store.partition(name), observe: () => () => {} }),
      transaction: async (work, options) => {
        count += 1; // The first one declares the index.
        if (count > 1 && count < 20) throw new TabringError('no-majority', 'away');
        return store.transaction(work, options);
      },
    };
    const query = collection(ring, 'tasks', OPTIONS).where({}).orderBy('due');
    await until(async () => (await codeOf(query.all())) !== 'index-building');
    expect(await query.all()).to.deep.equal([task('a')]);
  });
});
