import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { People, type Work } from './people.ts';

const cardsOf = (ring: Tabring) => collection(ring, 'cards', { indexes: { byShelf: ['shelf'] } });

/** The later version of the page has renamed a field. */
const newCardsOf = (ring: Tabring) =>
  collection(ring, 'cards', {
    indexes: { byShelf: ['shelf'] },
    version: 1,
    upgrade: ({ title, ...rest }: { id: number; title: string }) => ({ ...rest, name: title }),
  });

describe('an edit that reaches a network which has continued for good (simulated)', function () {
  this.timeout(120_000);

  /** Bob's continuation inserts a key and a row, and edits a row. Eve continues it for good, and Ann works in the root. */
  function changeInserted(hasThird: boolean, change: Work<Tabring>, check: Work<Tabring>) {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'bob', 'dia']) await people.come(who);
      await cardsOf(first).insert({ id: 0, shelf: 0 });
      await people.crash('ann', 'cem', 'bob', 'dia');
      if (hasThird) await people.continueAlone('dia', async () => {}, true);
      const continuation = await people.come('bob');
      await continuation.continueWithout();
      await people.come('eve');
      await continuation.put('key', 'Bob');
      await cardsOf(continuation).insert({ id: 1, shelf: 1 });
      await cardsOf(continuation).update(0, { shelf: 1 });
      await people.crash('bob', 'eve');
      await people.continueAlone('eve', ring => cardsOf(ring).ready(), true);
      if (hasThird) {
        const third = await people.come('dia');
        await people.returnTo(third, 'eve');
        await cardsOf(third).ready();
        await people.crash('dia', 'eve');
      }
      await people.come('cem');
      const root = await people.come('ann');
      await people.returnTo(root, 'bob');
      await change(root);
      const { id } = (await people.come('eve')).lineage;
      if (hasThird) await people.come('dia');
      await people.until(() => root.lineage.id === id, 120_000);
      await cardsOf(root).ready();
      await check(root);
    });
  }

  const editInserted = (hasThird: boolean) =>
    changeInserted(
      hasThird,
      root => Promise.all([root.put('key', 'Ann'), cardsOf(root).update(1, { shelf: 2 })]),
      async root => {
        expect(await root.get('key')).to.equal('Ann');
        expect(await cardsOf(root).get(1)).to.deep.equal({ id: 1, shelf: 2 });
        // The rest of Bob's continuation repeats the insertions, for which a third network has no receipts.
        if (!hasThird) expect(await root.conflicts()).to.deep.equal([]);
      },
    );

  it('is applied if that network has inherited the insertion', () => editInserted(false));

  it('is applied if it has the insertion from another such network', () => editInserted(true));

  it("is applied if the sender has the insertion from a continuation of the receiver's parent", () => {
    const people = new People({ epochMs: EPOCH_MS });
    const insert = (ring: Tabring) => cardsOf(ring).insertAll([1, 2].map(id => ({ id, shelf: 1 })));
    const open = (ring: Tabring) => cardsOf(ring).ready();
    const bring = async (to: string, who: string): Promise<Tabring> => {
      const ring = await people.come(to);
      await people.returnTo(ring, who);
      await open(ring);
      return ring;
    };
    return people.play(async () => {
      await open(await people.come('ann'));
      for (const who of ['bob', 'dia', 'eve']) await people.come(who);
      await people.crash('ann', 'bob', 'dia', 'eve');
      for (const who of ['dia', 'eve']) await people.continueAlone(who, open, true);
      await people.continueAlone('bob', insert);
      await bring('eve', 'bob');
      await people.crash('eve', 'bob');
      await people.continueAlone('bob', ring => cardsOf(ring).update(1, { shelf: 2 }));
      await bring('dia', 'bob');
      await people.crash('dia', 'bob');
      await people.continueAlone('eve', open, true);
      await people.come('bob');
      const sender = await people.come('dia');
      const { id } = (await people.come('eve')).lineage;
      await people.until(() => sender.lineage.id === id, 120_000);
      await open(sender);
      expect(await cardsOf(sender).get(1)).to.deep.equal({ id: 1, shelf: 2 });
      expect(await sender.conflicts()).to.deep.equal([]);
    });
  });

  it("is applied if it undoes a step that both sides have, but is listed if it undoes a row's insertion", () =>
    changeInserted(
      false,
      async root => {
        await root.delete('key');
        await cardsOf(root).delete(1);
        await cardsOf(root).update(0, { shelf: 0 });
      },
      async root => {
        expect(await cardsOf(root).get(0)).to.deep.equal({ id: 0, shelf: 0 });
        expect(await root.get('key')).to.equal(undefined);
        const listed = (await root.conflicts()).map(({ key, other }) => [key, other]);
        expect(listed).to.deep.equal([[1, undefined]]);
      },
    ));

  for (const hasThird of [false, true]) {
    it(`is listed if it deletes a row that ${hasThird ? 'three' : 'two'} such networks have from one continuation`, () => {
      const people = new People({ epochMs: EPOCH_MS });
      return people.play(async () => {
        const first = await people.come('ann');
        for (const who of ['cem', 'bob']) await people.come(who);
        await cardsOf(first).insert({ id: 0, shelf: 0 });
        await people.crash('ann', 'cem', 'bob');
        const continuation = await people.come('bob');
        await continuation.continueWithout();
        for (const who of ['eve', 'dia']) await people.come(who);
        await cardsOf(continuation).insert({ id: 1, shelf: 1 });
        await people.crash('bob', 'eve', 'dia');
        const edit = (ring: Tabring) => cardsOf(ring).update(1, { shelf: 2 });
        await people.continueAlone('eve', hasThird ? ring => cardsOf(ring).ready() : edit, true);
        await people.continueAlone('dia', ring => cardsOf(ring).delete(1), true);
        if (hasThird) await people.continueAlone('bob', edit, true);
        const ring = await people.come('eve');
        await people.returnTo(ring, 'dia');
        if (hasThird) await people.returnTo(ring, 'bob');
        await cardsOf(ring).ready();
        const listed = (await ring.conflicts()).map(({ key, kept, other }) => [key, kept, other]);
        expect(listed).to.deep.equal([[1, { id: 1, shelf: 2 }, undefined]]);
      });
    });
  }

  /** Bob continues for good, and `upgrade` opens the later page there. Ann edits one row, and both edit another. */
  function editUpgraded(upgrade: (ring: Tabring, people: People) => Promise<unknown>) {
    const people = new People({ epochMs: EPOCH_MS });
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['cem', 'bob']) await people.come(who);
      await cardsOf(first).insertAll([1, 2].map(id => ({ id, shelf: 0, title: 'first' })));
      await people.crash('ann', 'cem', 'bob');
      const ring = await people.come('bob');
      await ring.continueWithout({ forGood: true });
      await upgrade(ring, people);
      await people.come('ann');
      const root = await people.come('cem');
      for (const id of [1, 2]) await cardsOf(root).update(id, { shelf: 1 });
      await people.crash('ann', 'cem');
      const last = await people.come('bob');
      await newCardsOf(last).update(2, { name: 'Bob' });
      await people.come('ann');
      await people.returnTo(last, 'cem');
      expect(await newCardsOf(last).where({}).all()).to.deep.equal([
        { id: 1, shelf: 1, name: 'first' },
        { id: 2, shelf: 0, name: 'Bob' },
      ]);
      expect((await last.conflicts()).map(({ key }) => key)).to.deep.equal([2]);
    });
  }

  const readShelf = (ring: Tabring) => newCardsOf(ring).where({ shelf: 0 }).all();

  it('is applied if the receiver has only upgraded the row', () =>
    editUpgraded(async (ring, people) => {
      await readShelf(ring);
      await people.go('bob');
    }));

  it('is applied if a continuation of the receiver has only upgraded the row', () =>
    editUpgraded(async (_, people) => {
      await people.come('eve');
      await people.crash('bob', 'eve');
      await people.continueAlone('eve', readShelf);
      await people.returnTo(await people.come('bob'), 'eve');
      await people.go('eve', 'bob');
    }));
});
