import { expect } from 'chai';
import { Tabring } from '../../../src/index.ts';
import { describeInLabs } from './labs.ts';
import { codeOf, task, tasksOf, type Task } from './tasks.ts';

const louder = (row: Task): Task => ({ ...row, owner: `${row.owner}!` });

describeInLabs('several changes in one transaction', (it, lab) => {
  it('cannot take one key, or one unique value, at the same time', async () => {
    const ring = await lab.openTab();
    const tasks = tasksOf(ring);
    for (const rows of [
      [task('a'), task('a', { owner: 'bob' })],
      [task('a', { slug: 'same' }), task('b', { slug: 'same' })],
    ]) {
      const both = ring.transaction(tx => Promise.all(rows.map(row => tasks.in(tx).insert(row))));
      expect(await codeOf(both)).to.equal('duplicate');
    }
    expect(await tasks.where({}).all()).to.deep.equal([]);
  });

  it('all take effect on one row, which keeps one entry in its index', async () => {
    const ring = await lab.openTab();
    const [tasks, again] = [tasksOf(ring), tasksOf(ring)];
    await tasks.insert(task('a'));
    await ring.transaction(tx =>
      Promise.all([tasks, tasks, again].map(each => each.in(tx).update('a', louder))),
    );
    const query = tasks.where({ owner: { prefix: 'ann' } });
    expect(await query.all()).to.deep.equal([task('a', { owner: 'ann!!!' })]);
    expect(await query.count()).to.equal(1);
  });

  it('may be made by the function of an update, but not to its own row', async () => {
    const ring = await lab.openTab();
    const tasks = tasksOf(ring);
    await tasks.insert(task('a'));
    const updateAndPut = (id: string) =>
      ring.transaction(tx =>
        tasks.in(tx).update('a', async row => {
          await tasks.in(tx).put(task(id));
          return louder(row);
        }),
      );
    await updateAndPut('b');
    expect(await codeOf(updateAndPut('a'))).to.equal('invalid-argument');
    expect(await tasks.where({}).all()).to.deep.equal([louder(task('a')), task('b')]);
  });

  it('commit no row without its entries, though the caller catches that they do not fit', async () => {
    const ring = await lab.openTab();
    const tasks = tasksOf(ring);
    const keyCountMax = ring instanceof Tabring ? 16_000 : 256;
    const full = ring.transaction(async tx => {
      // Leaves room for the five keys that the insert reads, and none for its entry in the agenda.
      for (let i = 0; i < keyCountMax - 5; i++) tx.partition('other').put(String(i), i);
      await codeOf(tasks.in(tx).insert(task('a')));
    });
    expect(await codeOf(full)).to.equal('invalid-argument');
    expect(await tasks.get('a')).to.equal(undefined);
  });
});
