import { expect } from 'chai';
import { collection, type SearchResult } from '../../../src/services/collections/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { describeInLabs, inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, task, TASK, tasksOf, type Task, until, untilEqual, untilQuiet } from './tasks.ts';

const ids = ({ hits }: SearchResult<Task>): string[] => hits.map(({ row }) => row.id);

describeInLabs('a search', (it, lab) => {
  it('finds words, also cut off, with a typing error or without an accent', async () => {
    const tasks = tasksOf(await lab.openTab());
    await tasks.insert(task('plants', { title: 'Water the plants' }));
    await tasks.insert(task('cafe', { title: 'Meet Zoë in the Café' }));
    await tasks.insert(task('tokyo', { title: '東京で買い物をする' }));
    expect(ids(await tasks.search('plants'))).to.deep.equal(['plants']);
    expect(ids(await tasks.search('WATER plnats'))).to.deep.equal(['plants']);
    expect(ids(await tasks.search('wat'))).to.deep.equal(['plants']);
    expect(ids(await tasks.search('zoe cafe'))).to.deep.equal(['cafe']);
    expect(ids(await tasks.search('買い物'))).to.deep.equal(['tokyo']);
    expect(ids(await tasks.search('water cafe'))).to.deep.equal([]);
    expect(ids(await tasks.search(''))).to.deep.equal([]);
    await tasks.close();
  });

  it('finds at once what this tab has changed, and soon what others have', async () => {
    const [mine, yours] = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    expect(await mine.search('plants')).to.deep.equal({ hits: [], isComplete: true });
    await mine.insert(task('a', { title: 'Water the plants' }));
    expect(ids(await mine.search('plants'))).to.deep.equal(['a']);
    await mine.update('a', { title: 'Feed the cat' });
    expect(ids(await mine.search('plants'))).to.deep.equal([]);
    expect(ids(await mine.search('cat'))).to.deep.equal(['a']);
    await mine.delete('a');
    expect(ids(await mine.search('cat'))).to.deep.equal([]);
    await yours.insert(task('b', { title: 'Buy a plant' }));
    const isFound = async (): Promise<boolean> => ids(await mine.search('plant')).includes('b');
    await until(isFound);
    await mine.close();
  });

  it('has the same rows as the collection, over splits and deletions', async () => {
    const random = new Random(3);
    const [mine, yours] = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    const count = Math.round(600 * lab.scale);
    expect(await mine.localRows()).to.deep.equal([]);
    for (let round = 0; round < 4; round++) {
      const calls = Array.from({ length: count / 2 }, async () => {
        const id = `t${random.below(count)}`;
        if (random.next() < 0.8) await yours.put(task(id, { title: `round${round}` }));
        else await yours.delete(id);
      });
      await mine.search('round'); // In the middle of it.
      await Promise.all(calls);
      const rows = await mine.where({}).all();
      const isSame = async (): Promise<boolean> =>
        JSON.stringify((await mine.localRows()).toSorted((a, b) => (a.id < b.id ? -1 : 1))) ===
        JSON.stringify(rows.toSorted((a, b) => (a.id < b.id ? -1 : 1)));
      await until(isSame, () => `the copy differs in round ${round}`);
      const word = `round${round}`;
      const found = await mine.search(word, { limit: Infinity });
      const expected = rows.filter(({ title }) => title === word);
      const exact = found.hits.map(({ row }) => row).filter(({ title }) => title === word);
      expect(exact).to.have.deep.members(expected);
    }
    await mine.close();
  });

  it('has all rows or says so when it is closed while they are read, and observes nothing then', async () => {
    const store = await lab.openTab();
    let observerCount = 0;
    const tasks = tasksOf({
      environment: store.environment!,
      transaction: (work, options) => store.transaction(work, options),
      partition: name => {
        const partition = store.partition(name);
        return {
          get: (key, options) => partition.get(key, options),
          range: range => partition.range(range),
          observe: (range, observer) => {
            observerCount += 1;
            const stop = partition.observe(range, observer);
            return () => {
              observerCount -= 1;
              stop();
            };
          },
        };
      },
    });
    const rows = Array.from({ length: 5 }, (_, i) => task(`${i}`));
    await tasks.insertAll(rows);
    for (let turns = 0; turns < 40; turns += 4) {
      const reading = tasks.localRows();
      const found = reading.then(
        ({ length }) => length,
        ({ code }) => code as string,
      );
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
      void tasks.close();
      expect(await found, `closed after ${turns} turns`).to.be.oneOf(['aborted', rows.length]);
      void tasks.close(); // It may have been too early for the first call.
      expect(observerCount).to.equal(0);
    }
    expect(await tasks.localRows()).to.have.length(rows.length);
    await tasks.close();
  });

  it('tells an observer what it finds whenever that changes', async () => {
    const [mine, yours] = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    await yours.insert(task('a', { title: 'Water the plants' }));
    const told: string[] = [];
    const stop = mine.observeSearch('plants', result => told.push(ids(result).toSorted().join()));
    const isTold = (found: string) => untilEqual(() => told.at(-1), found);
    await isTold('a');
    await yours.insert(task('b', { title: 'Buy plants' }));
    await isTold('a,b');
    await mine.update('a', { title: 'Feed the cat' });
    await isTold('b');
    stop();
    await yours.delete('b');
    await until(async () => ids(await mine.search('plants')).length === 0);
    expect(told.at(-1)).to.equal('b');
    await mine.close();
  });

  it('needs fields to search in', async () => {
    const plain = collection(await lab.openTab(), 'plain', { row: TASK });
    expect(await codeOf(plain.search('plants'))).to.equal('invalid-argument');
    const errors: unknown[] = [];
    plain.observeSearch('plants', () => {}, { onError: error => errors.push(error) });
    await until(() => errors.length > 0);
    expect(errors[0]).to.include({ code: 'invalid-argument' });
  });
});

describe('a local copy', () => {
  it('says that it is incomplete while it is, and stops observing when it is closed', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const tasks = tasksOf(store);
      await Promise.all(Array.from({ length: 600 }, (_, at) => tasks.insert(task(`t${at}`))));
      let open = (): void => {};
      store.gate = new Promise(resolve => (open = resolve));
      expect(await tasks.search('task', { waitMs: 50 })).to.deep.equal({
        hits: [],
        isComplete: false,
      });
      expect(await codeOf(tasks.localRows({ timeoutMs: 50 }))).to.equal('incomplete');
      expect(await codeOf(tasks.localRows({ signal: AbortSignal.abort() }))).to.equal('aborted');
      open();
      // Runs are still being split in the background: what changes while it is read is read again.
      await until(async () => (await tasks.search('task')).isComplete);
      expect((await tasks.search('task', { limit: Infinity })).hits).to.have.length(600);
      expect(store.observerCount).to.be.above(2);
      await tasks.close();
      expect(store.observerCount).to.equal(0);
      expect((await tasks.search('task')).hits).to.have.length(20);
      await tasks.close();
    }));

  it('reads only what has changed', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const tasks = tasksOf(store);
      await tasks.insertAll(Array.from({ length: 1_000 }, (_, at) => task(`t${at}`)));
      await tasks.localRows();
      await untilQuiet(store);
      await tasks.localRows();
      const before = store.readCount;
      await tasks.localRows();
      expect(store.readCount - before).to.be.at.most(2);
      await tasks.close();
    }));
});
