import { expect } from 'chai';
import * as v from 'valibot';
import {
  actions,
  collection,
  outbox,
  RowsSource,
  type Query,
} from '../../../../src/services/collections/index.ts';
import { codeOf, task, tasksOf } from '../tasks.ts';
import { drawings, Household } from './household.ts';

async function loaded<Row>(
  household: Household,
  query: Query<Row>,
  size?: number,
): Promise<RowsSource<Row>> {
  const source = new RowsSource(query, size);
  source.listen(() => {});
  await household.until(() => !source.state.isLoading);
  return source;
}

const idsOf = ({ state }: RowsSource<{ id: string }>): string =>
  state.rows.map(({ id }) => id).join();

describe('pending writes of any collection', () => {
  it('show at once, never go back, and leave when they are committed or refused', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const tasks = tasksOf(ring);
      await tasks.insertAll([
        task('a', { title: '' }),
        task('b', { slug: 'taken' }),
        task('c'),
        task('d'),
      ]);
      const [ann, bob] = [
        await loaded(household, tasks.where({ owner: 'ann' }), 2),
        await loaded(household, tasks.where({ owner: 'bob' })),
      ];
      const seen = drawings(tasks.where({ id: 'a' }));
      const writes: Promise<unknown>[] = [];
      for (let length = 1; length <= 30; length++) {
        writes.push(tasks.update('a', { title: 'x'.repeat(length) }));
        expect([ann.state.rows[0]?.title.length, [...ann.state.pending]]).to.deep.equal([
          length,
          ['a'],
        ]);
        await household.sim.sleep(7);
      }
      await Promise.all(writes);
      await household.until(() => ann.state.pending.size === 0);
      const lengths = seen.map(([row]) => row!.title.length);
      expect(lengths).to.deep.equal(lengths.toSorted((a, b) => a - b));

      const moving = tasks.update('a', { owner: 'bob', slug: 'taken' });
      expect([idsOf(ann), idsOf(bob), ann.state.hasMore]).to.deep.equal(['b', 'a', true]);
      expect(await codeOf(moving)).to.equal('duplicate');
      await household.sim.sleep(0);
      expect([idsOf(ann), idsOf(bob)]).to.deep.equal(['a,b', '']);

      const last = [tasks.insert(task('0')), tasks.insert(task('z')), tasks.delete('b')];
      await household.sim.sleep(0);
      expect(idsOf(ann)).to.equal('0,a');
      expect((await tasks.where({}).all({ optimistic: true })).map(({ id }) => id).join()).to.equal(
        '0,a,c,d,z',
      );
      await Promise.all(last);
    }));

  it('do not bring back a row that a later action has deleted', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const notes = collection(ring, 'notes', { offline: true });
      const { drop } = actions(ring, 'notes', { drop: tx => notes.in(tx).delete(1) });
      await notes.insert({ id: 1 });
      await outbox(ring).flush();
      const seen = drawings(notes.where({}));
      await household.until(() => seen.length > 0);
      // The disk is slow, so both are shown before either is saved.
      let isSaved = false;
      const saving = notes.update(1, { text: 'new' }).then(() => (isSaved = true));
      drop();
      const hidden = new Promise(resolve => {
        notes
          .where({})
          .observe(rows => rows.length === 0 && resolve(isSaved), { optimistic: true });
      });
      expect(await hidden).to.equal(false);
      await saving;
    }));

  it('are not drawn on a row that a later action puts in place of theirs', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const notes = collection(ring, 'notes', { offline: true });
      const { renew } = actions(ring, 'notes', {
        async renew(tx) {
          await notes.in(tx).delete(1);
          await notes.in(tx).insert({ id: 1, isNew: true });
        },
      });
      await notes.insert({ id: 1 });
      await outbox(ring).flush();
      const seen = drawings(notes.where({}));
      await household.until(() => seen.length > 0);
      await Promise.all([notes.update(1, { text: 'old' }), renew().committed]);
      const news = seen.flat().filter(row => row['isNew']);
      expect(new Set(news.map(row => row['text']))).to.deep.equal(new Set([undefined]));
    }));

  it('show converted values, and apply a function once', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const cents = v.pipe(
        v.string(),
        v.transform(euros => Number(euros) * 100),
      );
      const prices = collection(ring, 'prices', {
        row: v.object({ id: v.string(), cents, count: v.number() }),
      });
      await prices.insert({ id: 'a', cents: '1', count: 0 });
      const seen = drawings(prices.where({}));
      await household.until(() => seen.length > 0);
      const writes = [prices.update('a', { cents: '2.5' })];
      expect(seen.at(-1)?.[0]?.cents).to.equal(250);
      for (let at = 0; at < 3; at++) {
        writes.push(prices.update('a', row => ({ ...row, count: row.count + 1 }) as never));
      }
      await household.sim.sleep(0);
      expect(seen.at(-1)?.[0]?.count).to.equal(3);
      await Promise.all(writes);
      await household.sim.sleep(1_000);
      const counts = seen.map(([row]) => row!.count);
      expect([counts.at(-1), counts]).to.deep.equal([3, counts.toSorted((a, b) => a - b)]);
    }));
});
