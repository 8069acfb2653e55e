import { Tabring } from '../../src/index.ts';
import { nowMs, timed } from '../others/pages/clock.ts';
import { taskCollection } from '../others/tables/pages/task-collection.ts';
import { idOf, ownerOf, taskOf, tasksOf, WORDS } from '../others/tables/task.ts';

declare global {
  interface Window {
    rows: typeof rows | undefined;
  }
}

const ring = await Tabring.join({ network: 'bench of collections' });
const tasks = taskCollection(ring);

const rows = {
  /** All of them at once, into the collection of this name if one is given; how long it took. */
  async fill(count: number, name?: string): Promise<number> {
    const [own, all] = [name ? taskCollection(ring, name) : tasks, tasksOf(count)];
    return (await timed(1, () => own.insertAll(all, { timeoutMs: 600_000 })))[0] ?? NaN;
  },

  /** Inserts rows into a new collection, then deletes them by a query; how long each took. */
  async insertAndDelete(count: number): Promise<number[]> {
    const [own, all] = [taskCollection(ring, 'deleted'), tasksOf(count)];
    const options = { timeoutMs: 600_000 };
    await own.ready();
    const inserted = await timed(1, () => own.insertAll(all, options));
    const deleted = await timed(1, async () => {
      const found = await own.where({ owner: { prefix: '' } }).delete(options);
      if (found !== count) throw new Error(`${found} of ${count} rows were deleted`);
    });
    return [...inserted, ...deleted];
  },

  puts: (count: number) => timed(count, i => ring.put(`bench ${i}`, taskOf(i))),
  gets: (count: number) => timed(count, i => ring.get(`bench ${i}`)),

  /** Behind those that are there. */
  inserts: (count: number, from: number) => timed(count, i => tasks.insert(taskOf(from + i))),
  reads: (count: number, of: number) =>
    timed(count, () => tasks.get(idOf(Math.floor(Math.random() * of)))),
  ranges: (count: number) =>
    timed(count, async i => {
      const query = tasks.where({ owner: ownerOf(i) }).orderBy(['done', 'due']);
      const page = await query.page({ size: 100 });
      if (page.rows.length !== 100) throw new Error(`a range has ${page.rows.length} rows`);
    }),

  /** The first search makes the copy of this tab; the others use it. */
  searches: (count: number) =>
    timed(count, async i => {
      const { hits, isComplete } = await tasks.search(WORDS[i % WORDS.length] ?? '', {
        waitMs: 600_000,
      });
      if (!isComplete || hits.length === 0) throw new Error('the search found nothing');
    }),

  /** When this page shows each of so many changes of one row. */
  watch(id: string, count: number): Promise<void> {
    return new Promise(ready => {
      const seen: number[] = [];
      window.seenMs = new Promise(resolve => {
        tasks
          .where({ owner: id })
          .orderBy(['done', 'due'])
          .observe(
            ([row]) => {
              ready();
              const number = Number(row?.title.split(' ').at(-1));
              if (Number.isNaN(number)) return;
              seen[number] = nowMs();
              if (number === count - 1) resolve(seen);
            },
            { size: 1 },
          );
      });
    });
  },
  /** Changes that row so often, one after the other; when each was begun. */
  async change(id: string, count: number): Promise<number[]> {
    const beganMs: number[] = [];
    for (let i = 0; i < count; i++) {
      beganMs.push(nowMs());
      await tasks.update(id, { title: `seen ${i}` });
    }
    return beganMs;
  },
  add: (id: string) => tasks.insert({ ...taskOf(1), id, owner: id, title: 'not yet' }),
};

declare global {
  interface Window {
    seenMs: Promise<number[]> | undefined;
  }
}

window.rows = rows;
