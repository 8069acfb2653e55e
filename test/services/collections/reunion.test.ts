import { expect } from 'chai';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { rowKey } from '../../../src/services/collections/model/index-entry.ts';
import type { Value } from '../../../src/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, task, TASK_OPTIONS, tasksOf, until, untilEqual, type Task } from './tasks.ts';
import { MovingTab, putBack } from './two-networks.ts';
import { seedsTo } from '../../support/scale.ts';

/** Two networks, the first of which will stay, with two tabs each. */
function twoNetworks(seed: number) {
  const random = new Random(seed);
  const stores = [1, 2].map(() => new MemoryStore({ random: () => random.next() }));
  const [staying, leaving] = stores as [MemoryStore, MemoryStore];
  const tabs = [staying, staying, leaving, leaving].map(store => new MovingTab(store));
  const meet = async (): Promise<void> => {
    await putBack(leaving, staying, random);
    for (const tab of tabs.slice(2)) tab.moveTo(staying); // As on a ring, when all of it is there.
  };
  return { random, staying, tabs, meet };
}

const byId = (rows: readonly Task[]): Task[] => rows.toSorted((a, b) => (a.id < b.id ? -1 : 1));

describe('a collection of two networks that were founded apart', () => {
  for (const seed of seedsTo(3)) {
    it(`has the rows of both when they have met (seed ${seed})`, () =>
      inVirtualTime(async () => {
        const { random, staying, tabs, meet } = twoNetworks(seed);
        const all = tabs.map(tab => tasksOf(tab));
        const [here, , there] = all;
        const rowsOf = (prefix: string, count: number): Task[] =>
          Array.from({ length: count }, (_, i) =>
            task(`${prefix}${i}`, { slug: `${prefix}${i}`, owner: random.pick(['ann', 'bob']) }),
          );
        const rows = [...rowsOf('a', 300), ...rowsOf('b', 400)];
        await here!.insertAll(rows.slice(0, 300));
        await there!.insertAll(rows.slice(300));
        const shown: (readonly Task[])[] = [];
        const stops = all.map((tasks, i) => {
          return tasks
            .where({ owner: 'ann' })
            .observe(found => (shown[i] = found), { size: 1_000 });
        });
        await meet();
        const late = task('late');
        await there!.insert(late); // This tab may not know yet that its collection is another one.
        const expected = byId([...rows, late]);
        const anns = expected.filter(({ owner }) => owner === 'ann');
        for (const [i, tasks] of all.entries()) {
          await untilEqual(() => tasks.where({}).count(), expected.length);
          expect(byId(await tasks.where({}).all())).to.deep.equal(expected);
          expect(byId(await tasks.where({ owner: 'ann' }).all())).to.deep.equal(anns);
          expect(byId([...(await tasks.localRows())])).to.deep.equal(expected);
          expect(await codeOf(tasks.insert(task(`new ${i}`, { slug: 'b7' })))).to.equal(
            'duplicate',
          );
          await untilEqual(() => shown[i]?.length, anns.length);
        }
        for (const stop of stops) stop();
        for (const tasks of all) await tasks.close();
        expect(staying.observerCount).to.equal(0);
      }));
  }

  it("keeps the staying network's row if both networks have used a key or a unique value", () =>
    inVirtualTime(async () => {
      const { tabs, meet } = twoNetworks(4);
      const [here, there] = [tasksOf(tabs[0]!), tasksOf(tabs[2]!)];
      await here.insertAll([task('same', { title: 'here' }), task('a', { slug: 'one' })]);
      await there.insertAll([task('same', { title: 'there' }), task('b', { slug: 'one' })]);
      await meet();
      const expected = [task('a', { slug: 'one' }), task('b'), task('same', { title: 'here' })];
      const rows = (): Promise<Task[]> => there.where({}).all();
      await until(async () => (await rows()).length === 3);
      expect(byId(await rows())).to.deep.equal(expected);
      for (const tasks of [here, there]) await tasks.close();
    }));

  it('lets onConflict decide collisions of keys and unique values, and goes on if it throws', () =>
    inVirtualTime(async () => {
      const { tabs, meet } = twoNetworks(5);
      const reported: unknown[] = [];
      const open = (ring: PartitionStore) =>
        collection(ring, 'tasks', {
          ...TASK_OPTIONS,
          onError: error => reported.push(error),
          onConflict: (mine, theirs) => {
            if (mine.id === 'broken') throw new Error('of the test');
            if (mine.id === theirs.id) return { ...mine, title: `${mine.title} & ${theirs.title}` };
            return { ...mine, slug: `${mine.slug} 2` };
          },
        });
      const [here, there] = [open(tabs[0]!), open(tabs[2]!)];
      await here.insertAll([
        task('same', { title: 'here' }),
        task('a', { slug: 'one' }),
        task('c', { slug: 'two' }),
      ]);
      await there.insertAll([
        task('same', { title: 'there' }),
        task('b', { slug: 'one' }),
        task('broken', { slug: 'two' }),
      ]);
      await meet();
      const rows = (): Promise<Task[]> => there.where({}).all();
      await until(async () => (await rows()).length === 5);
      expect(byId(await rows())).to.deep.equal([
        task('a', { slug: 'one' }),
        task('b', { slug: 'one 2' }),
        task('broken'),
        task('c', { slug: 'two' }),
        task('same', { title: 'there & here' }),
      ]);
      expect(reported.join()).to.contain('of the test');
      for (const tasks of [here, there]) await tasks.close();
    }));

  it('repairs its runs and indexes by itself after a reunion', () =>
    inVirtualTime(async () => {
      const { staying, tabs } = twoNetworks(7);
      const tasks = tasksOf(tabs[0]!);
      const rows = Array.from({ length: 300 }, (_, i) => task(`t${100 + i}`, { slug: `s${i}` }));
      await tasks.insertAll(rows);
      // What a merge key by key leaves: rows without their entries, one of them in the run that it had before a split.
      const changed = [task('t100', { slug: 's5', owner: 'bob' }), task('t399', { owner: 'bob' })];
      await staying.transaction(async tx => {
        for (const name of staying.partitionNames().filter(one => /rows\/[0-9a-f]+\//.test(one))) {
          if (!(await tx.partition(name).get(rowKey('t100')))) continue;
          for (const row of changed) tx.partition(name).put(rowKey(row.id), row as Value);
        }
        tx.partition('tabring/reunions').put('latest', 'first');
      });
      await until(
        async () =>
          (await staying.partition('tabring/reunions').get('collection/tasks')) === 'first',
      );
      const bobs = [task('t100', { owner: 'bob' }), task('t399', { owner: 'bob' })];
      expect(byId(await tasks.where({ owner: 'bob' }).all())).to.deep.equal(bobs);
      expect(byId(await tasks.where({ owner: 'ann' }).all())).to.deep.equal(rows.slice(1, -1));
      expect(await tasks.get('t399')).to.deep.equal(bobs[1]);
      await tasks.insert(task('new', { slug: 's0' }));
      await tasks.close();
    }));

  it('can be rebuilt when an index is wrong, while others write', () =>
    inVirtualTime(async () => {
      const { staying, tabs } = twoNetworks(6);
      const [tasks, others] = [tasksOf(tabs[0]!), tasksOf(tabs[1]!)];
      const rows = Array.from({ length: 100 }, (_, i) => task(`t${i}`));
      await tasks.insertAll(rows);
      const runs = staying.partitionNames().filter(name => /index\/[0-9a-f]+\//.test(name));
      await staying.transaction(async tx => {
        for (const name of runs) {
          const { entries } = await tx.partition(name).range({ limit: 30 });
          for (const [key] of entries) tx.partition(name).delete(key);
        }
      });
      expect(await tasks.where({ owner: 'ann' }).count()).to.be.below(100);
      const late = task('late');
      await Promise.all([tasks.rebuild(), others.insert(late)]);
      const expected = byId([...rows, late]);
      for (const tab of [tasks, others]) {
        await until(async () => (await tab.where({ owner: 'ann' }).count()) === expected.length);
        expect(byId(await tab.where({}).all())).to.deep.equal(expected);
        await tab.close();
      }
    }));
});
