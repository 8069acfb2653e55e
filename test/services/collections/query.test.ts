import { expect } from 'chai';
import { collection, type Page, type Query } from '../../../src/services/collections/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { describeInLabs, inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import {
  codeOf,
  messageOf,
  task,
  TASK,
  tasksOf,
  type Task,
  untilEqual,
  untilQuiet,
} from './tasks.ts';

/** All rows, page by page. */
async function walk(query: Query<Task>, size: number): Promise<Task[]> {
  const rows: Task[] = [];
  let page: Page<Task> | undefined;
  do {
    page = await query.page({ size, ...(page && { after: page.end }) });
    expect(page.rows.length).to.be.at.most(size);
    rows.push(...page.rows);
  } while (page.end !== null);
  return rows;
}

const ids = (rows: readonly Task[]): string[] => rows.map(({ id }) => id);

describeInLabs('a query', (it, lab) => {
  it('finds rows by equal fields and ranges, in an order and its reverse', async () => {
    const tasks = tasksOf(await lab.openTab());
    const dues = ['2026-12-03', '2026-12-01', '2027-01-01', '2026-12-02'];
    for (const [at, due] of dues.entries()) await tasks.insert(task(`t${at}`, { due }));
    await tasks.insert(task('done', { done: true, due: '2026-12-01' }));
    await tasks.insert(task('bob', { owner: 'bob' }));
    const open = tasks.where({ owner: 'ann', done: false }).orderBy('due');
    expect(ids(await open.all())).to.deep.equal(['t1', 't3', 't0', 't2']);
    expect(ids(await open.orderBy('due', { reverse: true }).all())).to.deep.equal([
      't2',
      't0',
      't3',
      't1',
    ]);
    expect(await open.count()).to.equal(4);
    const within = async (due: object): Promise<string[]> =>
      ids(await tasks.where({ owner: 'ann', done: false, due }).all());
    expect(await within({ from: '2026-12-02', to: '2027' })).to.deep.equal(['t3', 't0']);
    expect(await within({ prefix: '2026' })).to.deep.equal(['t1', 't3', 't0']);
    expect(await within({ to: '2026-12-02' })).to.deep.equal(['t1']);
    expect(await within({ from: '2027' })).to.deep.equal(['t2']);
    expect(ids(await tasks.where({ owner: 'ann' }).orderBy(['done', 'due']).all())).to.deep.equal([
      ...['t1', 't3', 't0', 't2', 'done'],
    ]);
    expect(ids(await tasks.where({ id: { prefix: 't' } }).all())).to.deep.equal([
      't0',
      't1',
      't2',
      't3',
    ]);
    expect(ids(await tasks.where({ id: 't2' }).all())).to.deep.equal(['t2']);
    expect(await tasks.where({ owner: 'nobody' }).all()).to.deep.equal([]);
  });

  it('names the index to declare when there is none, or reads all rows if it may', async () => {
    const tasks = tasksOf(await lab.openTab());
    for (const id of ['b', 'c', 'a']) await tasks.insert(task(id, { title: id.repeat(3) }));
    const byTitle = tasks.where({ done: false }).orderBy('title');
    expect(await codeOf(byTitle.page())).to.equal('no-index');
    expect(await messageOf(byTitle.all())).to.include("indexes: { doneTitle: ['done', 'title'] }");
    expect(await codeOf(() => byTitle.observe(() => {}))).to.equal('no-index');
    const declared = collection(await lab.openTab(), 'other', {
      row: TASK,
      indexes: { doneTitle: ['done', 'title'] },
    });
    expect(await declared.where({ done: false }).orderBy('title').all()).to.deep.equal([]);
    const scanned = tasks
      .where({ done: false }, { scan: true })
      .orderBy('title', { reverse: true });
    expect(ids(await scanned.all())).to.deep.equal(['c', 'b', 'a']);
    expect(ids(await walk(scanned, 1))).to.deep.equal(['c', 'b', 'a']);
    expect(await scanned.count()).to.equal(3);
    const two = tasks.where({ title: { from: 'b' }, due: { to: '3' } }, { scan: true });
    expect(ids(await two.all())).to.deep.equal(['b', 'c']);
    expect(
      await messageOf(tasks.where({ title: { from: 'b' }, due: { to: '3' } }).all()),
    ).to.include('an index supports one range');
  });

  it('neither repeats nor skips rows that stay, while others come and go', async () => {
    const random = new Random(5);
    const tasks = tasksOf(await lab.openTab());
    const count = Math.round(600 * lab.scale);
    // Many with the same sort value.
    const dueOf = (at: number): string => `2026-12-${10 + (at % 3)}`;
    const staying = Array.from({ length: count }, (_, at) => task(`s${at}`, { due: dueOf(at) }));
    await Promise.all(staying.map(row => tasks.insert(row)));
    const other = tasksOf(await lab.openTab());
    const walking = new AbortController();
    const churn = async (): Promise<void> => {
      while (!walking.signal.aborted) {
        const id = `x${random.below(count)}`;
        if (random.next() < 0.7) await other.put(task(id, { due: dueOf(random.below(3)) }));
        else await other.delete(id);
      }
    };
    const churning = Promise.all([churn(), churn()]);
    for (const reverse of [false, true]) {
      const query = tasks.where({ owner: 'ann', done: false }).orderBy('due', { reverse });
      const rows = await walk(query, 17);
      const seen = ids(rows);
      expect(seen.filter(id => id.startsWith('s')).toSorted()).to.deep.equal(
        ids(staying).toSorted(),
      );
      const dues = rows.map(({ due }) => due);
      expect(reverse ? dues.toReversed() : dues).to.deep.equal(
        dues.toSorted((a, b) => (a < b ? -1 : 1)),
      );
    }
    walking.abort();
    await churning;
  });

  it('tells where a page ends, and that there is nothing behind the last one', async () => {
    const tasks = tasksOf(await lab.openTab());
    for (const id of ['a', 'b', 'c', 'd']) await tasks.insert(task(id));
    const query = tasks.where({ owner: 'ann' });
    const first = await query.page({ size: 2 });
    const second = await query.page({ size: 2, after: first.end });
    expect([ids(first.rows), ids(second.rows)]).to.deep.equal([
      ['a', 'b'],
      ['c', 'd'],
    ]);
    expect(second.end).to.equal(null);
    expect(await query.page({ after: second.end })).to.deep.equal({ rows: [], end: null });
    expect(await codeOf(tasks.where({ owner: 'bob' }).page({ after: first.end }))).to.equal(
      'invalid-argument',
    );
    for (const size of [0, 1.5, 1_001]) {
      expect(await codeOf(query.page({ size }))).to.equal('invalid-argument');
    }
  });

  it('deletes nothing by a range without a bound', async () => {
    const tasks = tasksOf(await lab.openTab());
    await tasks.insert(task('a'));
    const query = tasks.where({ id: { to: undefined } });
    expect(await codeOf(query.delete())).to.equal('invalid-argument');
    expect(await query.count()).to.equal(1);
  });

  it('tells its first rows again whenever they are others', async () => {
    const [mine, yours] = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    const told: string[] = [];
    const stop = mine
      .where({ owner: 'ann', done: false })
      .orderBy('due')
      .observe(rows => told.push(ids(rows).join(' ')), { size: 2 });
    const isTold = (text: string) => untilEqual(() => told.at(-1), text);
    await isTold('');
    await yours.insert(task('b', { due: '2026-12-02' }));
    await isTold('b');
    await yours.insert(task('c', { due: '2026-12-03' }));
    await isTold('b c');
    await yours.insert(task('a', { due: '2026-12-01' }));
    await isTold('a b');
    await yours.update('a', { done: true });
    await isTold('b c');
    const count = told.length;
    await yours.insert(task('d', { due: '2026-12-04' }));
    await yours.insert(task('x', { owner: 'bob' }));
    await yours.delete('b');
    await isTold('c d');
    expect(told.slice(count)).to.deep.equal(['c d']);
    stop();
    await yours.delete('c');
    await yours.delete('d');
    expect(told.at(-1)).to.equal('c d');
  });

  it('goes on telling while runs are split', async () => {
    const tasks = tasksOf(await lab.openTab());
    const count = Math.round(700 * lab.scale);
    let shown: readonly Task[] = [];
    const stop = tasks.where({ owner: 'ann' }).observe(rows => (shown = rows), { size: 1_000 });
    const all = Array.from({ length: count }, (_, at) => task(`t${String(at).padStart(4, '0')}`));
    await Promise.all(all.map(row => tasks.insert(row)));
    await untilEqual(() => shown.length, count);
    expect(ids(shown)).to.deep.equal(ids(all));
    stop();
  });

  it('refuses conditions that no row can meet by mistake', async () => {
    const tasks = tasksOf(await lab.openTab());
    const conditions: readonly unknown[] = [
      null,
      { owner: undefined },
      { owner: {} },
      { owner: { form: 'a' } },
      { owner: { from: 'a', to: 5 } },
      { owner: { prefix: 'a', to: 'b' } },
      { owner: Number.NaN },
    ];
    for (const condition of conditions) {
      const code = await codeOf(() => tasks.where(condition as object));
      expect(code, JSON.stringify(condition)).to.equal('invalid-argument');
    }
  });
});

describe('many observed queries', () => {
  it('share what they observe, and read again only what has changed', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const tasks = tasksOf(store);
      const owners = Array.from({ length: 40 }, (_, at) => `owner ${at}`);
      await Promise.all(owners.map(owner => tasks.insert(task(owner, { owner }))));
      const titles = new Map<string, string>();
      const stops = owners.map(owner =>
        tasks.where({ owner }).observe(([row]) => titles.set(owner, row?.title ?? '')),
      );
      const isTold = (owner: string, title: string) => untilEqual(() => titles.get(owner), title);
      await Promise.all(owners.map(owner => isTold(owner, `Task ${owner}`)));
      expect(store.observerCount, 'the schema, reunions, and one shared run').to.equal(3);
      await untilQuiet(store); // Each reads something at its beginning.
      const before = store.readCount;
      await tasks.update('owner 7', { title: 'Other' });
      await isTold('owner 7', 'Other');
      expect(store.readCount - before).to.be.below(40);
      for (const stop of stops) stop();
      await tasks.close();
      expect(store.observerCount).to.equal(0);
    }));
});
