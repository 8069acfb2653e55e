import { expect } from 'chai';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { isLong } from '../../support/scale.ts';
import { describeInLabs } from './labs.ts';
import { codeOf, expectInvalidArguments, messageOf, task, tasksOf, type Task } from './tasks.ts';

describeInLabs('a collection', (it, lab) => {
  it('says what is wrong with a row', async () => {
    const tasks = tasksOf(await lab.openTab());
    const { due: _, ...incomplete } = task('a');
    expect(await messageOf(tasks.insert(incomplete as Task))).to.match(/^due: /);
    expect(await codeOf(tasks.insert(incomplete as Task))).to.equal('invalid-row');
    expect(await codeOf(tasks.update('a', { done: true }))).to.equal('not-found');
    await tasks.insert(task('a'));
    expect(await codeOf(tasks.insert(task('a')))).to.equal('duplicate');
    expect(await codeOf(tasks.update('a', { id: 'b' }))).to.equal('invalid-argument');
    expect(await codeOf(tasks.insert(task('b', { owner: '\ud800' })))).to.equal('invalid-argument');
    expect(await codeOf(tasks.insert(task('b', { owner: 'x'.repeat(2_000) })))).to.equal(
      'invalid-row',
    );
    expect(await tasks.where({}).all()).to.deep.equal([task('a')]);
  });

  it('refuses a second row with a unique value, whoever comes first', async () => {
    const tabs = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    const ends = await Promise.allSettled(
      tabs.map((tasks, at) => tasks.insert(task(`t${at}`, { slug: 'plants' }))),
    );
    expect(ends.map(({ status }) => status).toSorted()).to.deep.equal(['fulfilled', 'rejected']);
    const refused = ends.find(end => end.status === 'rejected');
    expect(refused?.reason).to.include({ code: 'duplicate' });
    expect(String(refused?.reason)).to.match(/slug "plants" must be unique, but the row "t[01]"/);
    const [tasks] = tabs;
    const [winner] = await tasks!.where({ slug: 'plants' }).all();
    expect(await tasks!.where({}).all()).to.deep.equal([winner]);
    // Rows without one are no duplicates of each other; and a value that is free again can be taken.
    await tasks!.insert(task('x'));
    await tasks!.insert(task('y'));
    await tasks!.update(winner!.id, { slug: 'flowers' });
    await tasks!.insert(task('z', { slug: 'plants' }));
    expect(await codeOf(tasks!.update('x', { slug: 'plants' }))).to.equal('duplicate');
  });

  it('has each row in all of its indexes, whatever several tabs do at once', async () => {
    const random = new Random(7);
    const tabs = [1, 2, 3].map(async () => tasksOf(await lab.openTab()));
    const owners = ['ann', 'bob', 'cleo'];
    const work = tabs.map(async (opening, tab) => {
      const tasks = await opening;
      for (let count = 0; count < 400 * lab.scale; count++) {
        const id = `t${random.below(300)}`;
        const due = `2026-12-${10 + random.below(20)}`;
        const slug = random.next() < 0.5 ? { slug: `s${random.below(400)}` } : {};
        const row = task(id, { owner: random.pick(owners), due, ...slug });
        const call = random.next() < 0.7 ? tasks.put(row) : tasks.delete(id);
        const end = await codeOf(call);
        expect(end, `tab ${tab}`).to.be.oneOf(['no error', 'duplicate']);
      }
    });
    await Promise.all(work);
    const tasks = await tabs[0]!;
    const rows = await tasks.where({}).all();
    expect(rows).to.have.length.above(10);
    for (const owner of owners) {
      const expected = rows.filter(row => row.owner === owner);
      const found = await tasks.where({ owner, done: false }).orderBy('due').all();
      expect(found).to.have.deep.members(expected);
      expect(found.map(({ due }) => due)).to.deep.equal(expected.map(({ due }) => due).toSorted());
    }
    const withSlug = rows.filter(({ slug }) => slug !== undefined);
    expect(await tasks.where({ slug: { prefix: 's' } }).all()).to.have.deep.members(withSlug);
  });

  it('takes many rows at once from a tab that has missed how much others have written', async () => {
    const [mine, yours] = [tasksOf(await lab.openTab()), tasksOf(await lab.openTab())];
    const rows = (first: string, count: number): Task[] =>
      Array.from({ length: count }, (_, i) => task(`${first}${String(i).padStart(4, '0')}`));
    const [count, others] = [60, Math.round(3_000 * lab.scale)];
    await mine.insertAll(rows('a', 1));
    await yours.insertAll([...rows('b', others), ...rows('y', others / 10)]);
    expect(await mine.insertAll(rows('x', count))).to.equal(count);
    expect(await yours.where({ id: { from: 'x', to: 'y' } }).count()).to.equal(count);
  });

  it('takes many rows from several tabs at once', async () => {
    const tabs = await Promise.all([1, 2, 3].map(async () => tasksOf(await lab.openTab())));
    const count = Math.round((isLong ? 3_000 : 1_200) * lab.scale);
    const rowsOf = (tab: number): Task[] =>
      Array.from({ length: count }, (_, i) => task(`${i} of ${tab}`, { slug: `${i} ${tab}` }));
    await Promise.all(tabs.map((tasks, tab) => tasks.insertAll(rowsOf(tab))));
    expect(await tabs[0]!.where({}).count()).to.equal(3 * count);
    expect(await tabs[1]!.where({ owner: 'ann' }).count()).to.equal(3 * count);
  });

  it('finds a row by its indexes after a function has written to it', async () => {
    const tasks = tasksOf(await lab.openTab());
    await tasks.insert(task('a', { slug: 'one' }));
    await tasks.update('a', row => Object.assign(row, { owner: 'bob', slug: 'two' }));
    expect(await tasks.where({ owner: 'ann' }).all()).to.deep.equal([]);
    expect(await tasks.where({ owner: 'bob' }).count()).to.equal(1);
    await tasks.insert(task('b', { slug: 'one' }));
  });

  it('writes nothing of a row that was refused, when the transaction goes on', async () => {
    const ring = await lab.openTab();
    const tasks = tasksOf(ring);
    await tasks.insert(task('a', { slug: 'one' }));
    await ring.transaction(async tx => {
      await tasks.in(tx).insert(task('b'));
      expect(await codeOf(tasks.in(tx).insert(task('c', { slug: 'one' })))).to.equal('duplicate');
    });
    expect(await tasks.where({}).all()).to.deep.equal([task('a', { slug: 'one' }), task('b')]);
    expect(await tasks.where({ owner: 'ann' }).count()).to.equal(2);
  });

  it('has rows that are too large to be copied to their indexes', async () => {
    const tasks = tasksOf(await lab.openTab());
    const title = 'x'.repeat(700_000);
    for (const id of ['a', 'b', 'c']) await tasks.insert(task(id, { title, slug: id }));
    const found = await tasks.where({ owner: 'ann', done: false }).all();
    expect(found.map(({ id, title }) => [id, title.length])).to.deep.equal([
      ['a', 700_000],
      ['b', 700_000],
      ['c', 700_000],
    ]);
    expect(await tasks.where({ owner: 'ann' }).count()).to.equal(3);
  });

  it('refuses what makes no collection', async () => {
    const ring = await lab.openTab();
    const row = v.object({ id: v.string() });
    await expectInvalidArguments([
      () => collection({} as typeof ring, 'tasks', { row }),
      () => collection(ring, '', { row }),
      () => collection(ring, 'x'.repeat(65), { row }),
      () => collection(ring, 'tasks', { row: {} as typeof row }),
      () => collection(ring, 'tasks', { row, indexes: { empty: [] } }),
      () => collection(ring, 'tasks', { row, unique: { twice: ['id', 'id'] } }),
    ]);
  });
});
