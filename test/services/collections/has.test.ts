import { expect } from 'chai';
import { collection, live } from '../../../src/services/collections/index.ts';
import { describeInLabs } from './labs.ts';
import { codeOf, expectInvalidArguments, messageOf, untilEqual } from './tasks.ts';

type Expense = { id: number; day: number; tags?: (string | number | null)[] | string };

const idsOf = (rows: readonly Expense[] = []): string => rows.map(({ id }) => id).join();
const food = { tags: { has: 'food' } };

describeInLabs('a condition on a list', (it, lab) => {
  const open = async (rows: readonly Expense[]) => {
    const store = await lab.openTab();
    const expenses = collection<Expense>(store, 'expenses', { indexes: { byDay: ['day'] } });
    await expenses.insertAll(rows);
    return { store, expenses };
  };

  it('fills pages from an index of several runs, also in transactions and live queries', async () => {
    const { store, expenses } = await open(
      Array.from({ length: 450 }, (_, id) => ({
        id,
        day: -id,
        tags: id % 110 ? ['fuel'] : ['fuel', 'food'],
      })),
    );
    const query = expenses.where(food).orderBy('day');
    const first = await query.page({ size: 3 });
    const second = await query.page({ size: 2, after: first.end });
    expect([idsOf(first.rows), idsOf(second.rows), second.end]).to.deep.equal([
      '440,330,220',
      '110,0',
      null,
    ]);
    expect(idsOf((await query.orderBy('day', { reverse: true }).page({ size: 2 })).rows)).to.equal(
      '0,110',
    );
    const inside = await store.transaction(async tx => {
      const own = expenses.in(tx).where(food).orderBy('day');
      return [await own.page({ size: 3 }), await own.count()];
    });
    expect(inside).to.deep.equal([first, 5]);
    const shown = ['', ''];
    const stops = [
      query.observe(rows => (shown[0] = idsOf(rows)), { size: 2 }),
      live(store, tx => expenses.in(tx).where(food).orderBy('day').first()).subscribe(
        ({ value }) => (shown[1] = String(value?.id)),
      ),
    ];
    await untilEqual(() => shown.join(' '), '440,330 440');
    await expenses.update(440, { tags: [] });
    await expenses.update(400, { tags: ['food'] });
    await untilEqual(() => shown.join(' '), '400,330 400');
    for (const stop of stops) stop();
    expect(await expenses.where({ ...food, day: { to: -200 } }).delete()).to.equal(3);
    expect([idsOf(await query.all()), await expenses.where({}).count()]).to.deep.equal([
      '110,0',
      447,
    ]);
  });

  it('needs an index beside it or a scan, and compares members exactly', async () => {
    const tags = [['food'], 'food', ['Food', 1], [null], []];
    const { expenses } = await open([
      ...tags.map((own, id) => ({ id, day: 1, tags: own })),
      { id: 9, day: 1 },
    ]);
    expect(await codeOf(expenses.where(food).all())).to.equal('no-index');
    expect(await messageOf(expenses.where(food).all())).to.include(
      'has needs an indexed condition',
    );
    const find = async (condition: unknown): Promise<string> =>
      idsOf(await expenses.where({ tags: condition as never }, { scan: true }).all());
    expect(await Promise.all(['food', 1, '1', null].map(has => find({ has })))).to.deep.equal([
      '0',
      '2',
      '',
      '3',
    ]);
    expect(
      [await find('food'), await find({ in: [1, 'x'] })],
      'a value stands for a member',
    ).to.deep.equal(['0,1', '2']);
    await expectInvalidArguments([
      ...[{ has: undefined }, { has: ['food'] }, { has: NaN }, { has: 'a', from: 'a' }].map(
        one => () => find(one),
      ),
      () => expenses.where({ 'folded(tags)': { has: 'a' } as never }),
    ]);
  });

  it('is named by the error of an index on a list', async () => {
    const tagged = collection(await lab.openTab(), 'tagged', { indexes: { byTag: ['tags'] } });
    expect(await messageOf(tagged.insert({ id: 1, tags: ['food'] }))).to.include('{ has: value }');
  });
});
