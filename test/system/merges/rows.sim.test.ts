import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { slot, SLOT } from '../../services/collections/rules/bookings.ts';
import { long } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { idsIn, People, type Work } from './people.ts';

interface Story<Page> {
  readonly before: Work<Page>;
  /** Ann's network stays. Bob continues without her. */
  readonly ann: Work<Page>;
  readonly bob: Work<Page>;
  /** Gets a page of Ann's that has not used its collections since the merge. */
  after(page: Page, ring: Tabring, people: People): Promise<unknown>;
}

function reunite<Page>(open: (ring: Tabring) => Page, story: Story<Page>): Promise<unknown> {
  const people = new People();
  return people.play(async () => {
    const first = open(await people.come('ann'));
    await people.come('bob');
    await story.before(first);
    await people.go('bob');
    await story.ann(first);
    await people.go('ann');
    await people.continueAlone('bob', ring => story.bob(open(ring)));
    const ring = await people.come('ann');
    await people.returnTo(ring, 'bob');
    await story.after(open(ring), ring, people);
  });
}

function shopOf(ring: Tabring) {
  const orders = collection(ring, 'orders');
  const lines = collection(ring, 'lines', {
    references: { order: { to: orders, onDelete: 'cascade' } },
  });
  const notes = collection(ring, 'notes', {
    references: { line: { to: lines, onDelete: 'cascade' } },
  });
  return { orders, lines, notes };
}

async function fillShop({ orders, lines, notes }: ReturnType<typeof shopOf>): Promise<void> {
  await orders.insertAll([{ id: 1 }, { id: 2 }]);
  await lines.insertAll([1, 2].map(order => ({ id: 10 * order, order })));
  await notes.insertAll([10, 20].map(line => ({ id: 10 * line, line })));
}

describe('rows after a merge (simulated)', function () {
  this.timeout(120_000);

  describe('with cascading deletions', () => {
    const lostDeletion = (after: Story<ReturnType<typeof shopOf>>['after']) =>
      reunite(shopOf, {
        before: fillShop,
        ann: ({ orders }) => orders.update(1, { isPaid: true }),
        bob: ({ orders }) => Promise.all([orders.delete(1), orders.delete(2)]),
        after,
      });

    it('keep the children of a kept parent, even if their collection is opened after the resolution', () =>
      lostDeletion(async ({ orders, lines, notes }, ring) => {
        await orders.conflicts();
        expect(await orders.resolveConflict(1)).to.equal(true);
        expect([await idsIn(notes), await idsIn(lines)]).to.deep.equal([[100], [10]]);
        expect(await ring.conflicts()).to.deep.equal([]);
      }));

    it('delete children only after their parent, as when a person chooses its deletion', () =>
      lostDeletion(async ({ orders, lines, notes }, ring, people) => {
        expect(await idsIn(notes)).to.deep.equal([100]);
        const [{ id } = { id: '' }] = await ring.conflicts();
        await ring.resolveConflict(id, 'other');
        await people.until(async () => (await idsIn(notes)).length === 0);
        expect([await idsIn(orders), await idsIn(lines)]).to.deep.equal([[], []]);
        expect([await lines.conflicts(), await ring.conflicts()]).to.deep.equal([[], []]);
      }));

    for (const opened of ['orders', 'notes'] as const) {
      const declare = opened === 'orders' ? it : long(it);
      declare(
        `keep the children if the deletion has lost in a continuation that has opened the ${opened}`,
        () => {
          const people = new People();
          return people.play(async () => {
            const first = await people.come('ann');
            for (const who of ['bob', 'cem']) await people.come(who);
            await fillShop(shopOf(first));
            await people.go('cem', 'bob', 'ann');
            await people.continueAlone('bob', ring =>
              shopOf(ring).orders.update(1, { isPaid: true }),
            );
            await people.continueAlone('cem', ring => shopOf(ring).orders.delete(1));
            const bobs = await people.come('bob');
            await people.returnTo(bobs, 'cem');
            await (opened === 'orders' ? collection(bobs, 'orders') : shopOf(bobs).notes).ready();
            const ring = await people.come('ann');
            await people.until(() => bobs.lineage.id === ring.lineage.id, 60_000);
            const { notes } = shopOf(ring);
            expect(await idsIn(notes)).to.deep.equal([100, 200]);
            const [{ id } = { id: '' }] = await ring.conflicts();
            await ring.resolveConflict(id, 'other');
            await people.until(async () => (await idsIn(notes)).length === 1);
          });
        },
      );
    }

    it('keep the children of a kept parent if a later continuation has finished its cascade', () => {
      const people = new People();
      return people.play(async () => {
        const first = await people.come('ann');
        for (const who of ['bob', 'cem']) await people.come(who);
        await fillShop(shopOf(first));
        await people.go('cem', 'bob');
        await shopOf(first).orders.update(1, { isSent: true });
        await people.go('ann');
        await people.continueAlone('bob', ring => shopOf(ring).orders.update(1, { isPaid: true }));
        await people.continueAlone('cem', ring => shopOf(ring).orders.delete(1));

        // Bob's continuation keeps the order and its children. A page without the children then chooses the deletion.
        const merged = await people.come('bob');
        await people.returnTo(merged, 'cem');
        await shopOf(merged).notes.ready();
        await people.crash('bob', 'cem');
        await people.come('cem');
        const choosing = await people.come('bob');
        const [{ id } = { id: '' }] = await choosing.conflicts();
        await choosing.resolveConflict(id, 'other');
        await people.until(async () => !(await collection(choosing, 'orders').get(1)));
        await people.crash('bob', 'cem');

        await people.continueAlone('cem', async ring => {
          const { notes } = shopOf(ring);
          await people.until(async () => (await idsIn(notes)).length === 1);
        });

        const ring = await people.come('ann');
        for (const who of ['cem', 'bob']) await people.returnTo(ring, who);
        const { orders, lines, notes } = shopOf(ring);
        await notes.ready();
        expect(await Promise.all([orders, lines, notes].map(idsIn))).to.deep.equal([
          [1, 2],
          [10, 20],
          [100, 200],
        ]);
      });
    });

    it('keep a child whose insertion and deletion wait together', () => {
      const people = new People();
      const ids = [1, 2, 3, 4, 5, 6, 7, 8];
      return people.play(async () => {
        const first = await people.come('ann');
        for (const who of ['cem', 'bob']) await people.come(who);
        await shopOf(first).lines.ready();
        await people.crash('ann', 'cem', 'bob');
        const bobs = await people.come('bob');
        await bobs.continueWithout();
        for (const who of ['dia', 'eve']) await people.come(who);
        const { orders, lines } = shopOf(bobs);
        await orders.insert({ id: 1 });
        await lines.insertAll(ids.map(id => ({ id, order: 1 })));
        await people.crash('eve');
        await orders.delete(1);
        await people.crash('bob', 'dia');
        await people.come('cem');
        const ring = await people.come('ann');
        await people.returnTo(ring, 'eve');
        await collection(ring, 'orders').update(1, { isPaid: true });
        await people.crash('ann', 'cem', 'eve');
        for (const who of ['bob', 'dia', 'cem']) await people.come(who);
        const last = await people.come('ann');
        await people.until(async () => (await collection(last, 'orders').conflicts())[0], 60_000);
        expect(await idsIn(shopOf(last).lines)).to.deep.equal(ids);
      });
    });

    it("keep a child if its kept parent's deletion came in a former network's difference", () => {
      const people = new People({ epochMs: EPOCH_MS });
      return people.play(async () => {
        const first = await people.come('ann');
        for (const who of ['cem', 'bob', 'dia']) await people.come(who);
        await fillShop(shopOf(first));
        await people.crash('ann', 'cem', 'bob', 'dia');
        const pay = (ring: Tabring) => shopOf(ring).orders.update(1, { isPaid: true });
        await people.continueAlone('dia', pay, true);
        await people.continueAlone('bob', ring => shopOf(ring).orders.delete(1));
        await people.come('cem');
        const root = await people.come('ann');
        await people.returnTo(root, 'bob');
        await collection(root, 'orders').ready();
        const ring = await people.come('dia');
        await people.until(() => root.lineage.id === ring.lineage.id, 120_000);
        expect(await idsIn(shopOf(ring).notes)).to.deep.equal([100, 200]);
      });
    });

    it('keep or delete children with their parents within one collection, also in a cycle', () =>
      reunite(
        ring =>
          collection(ring, 'tree', { references: { up: { to: 'self', onDelete: 'cascade' } } }),
        {
          async before(tree) {
            for (const root of [3, 13]) {
              await tree.insertAll([{ id: root }, { id: root - 1, up: root }]);
              await tree.insert({ id: root - 2, up: root - 1 });
            }
            await tree.update(13, { up: 11 });
          },
          ann: tree => tree.update(3, { name: 'mine' }),
          bob: tree => Promise.all([tree.delete(3), tree.delete(13)]),
          after: async tree => expect(await idsIn(tree)).to.deep.equal([1, 2, 3]),
        },
      ));

    it("name the children's collections in the conflict if the staying side has deleted the parent", () =>
      reunite(shopOf, {
        before: fillShop,
        ann: ({ orders }) => orders.delete(1),
        bob: ({ orders }) => orders.update(1, { isPaid: true }),
        async after({ orders }, ring) {
          for (const [conflict] of [await orders.conflicts(), await ring.conflicts()]) {
            expect(conflict?.deletedWith).to.deep.equal(['lines']);
          }
        },
      }));
  });

  it('list two equal insertions only if they have a number', () => {
    const insert = (days: ReturnType<typeof collection>) =>
      days.insertAll([
        { id: 1, sold: 1 },
        { id: 2, name: 'closed' },
      ]);
    return reunite(ring => collection(ring, 'days'), {
      before: days => days.ready(),
      ann: insert,
      bob: insert,
      async after(days) {
        const listed = (await days.conflicts()).map(({ id, field }) => [id, field]);
        expect(listed).to.deep.equal([[1, 'sold']]);
      },
    });
  });

  it('are listed as a whole if their combined fields would take a unique value', () =>
    reunite(ring => collection(ring, 'seats', { unique: { place: ['row', 'seat'] } }), {
      before: seats =>
        seats.insertAll([
          { id: 1, row: 'A', seat: 'left' },
          { id: 2, row: 'B', seat: 'right' },
        ]),
      ann: seats => seats.update(1, { row: 'B' }),
      bob: seats => seats.update(1, { seat: 'right' }),
      async after(seats, ring) {
        await seats.ready();
        expect((await ring.conflicts()).map(({ kept, other }) => [kept, other])).to.deep.equal([
          [
            { id: 1, row: 'B', seat: 'left' },
            { id: 1, row: 'A', seat: 'right' },
          ],
        ]);
      },
    }));

  it('are listed if they break a constraint, and resolving the conflict changes no row', () =>
    reunite(
      ring => {
        const rooms = collection(ring, 'rooms');
        const slots = collection(ring, 'slots', { noOverlap: SLOT, references: { room: rooms } });
        return { rooms, slots };
      },
      {
        before: ({ rooms }) => rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]),
        ann: ({ rooms, slots }) =>
          slots.insert(slot('wedding', 10, 14)).then(() => rooms.delete('attic')),
        bob: ({ slots }) => slots.insertAll([slot('concert', 12, 16), slot('up', 1, 2, 'attic')]),
        async after({ slots }, ring, people) {
          await slots.conflicts();
          const [rows, listed] = [await slots.where({}).all(), await ring.conflicts()];
          expect(
            listed.map(one => [one.key, one.fields, one.code, one.otherKey]),
          ).to.have.deep.members([
            ['concert', ['from'], 'overlap', 'wedding'],
            ['up', ['room'], 'not-found', undefined],
          ]);
          for (const { id } of listed) await ring.resolveConflict(id, 'other');
          await people.sim.sleep(10_000);
          expect([await slots.conflicts(), await ring.conflicts()]).to.deep.equal([[], []]);
          expect(await slots.where({}).all()).to.deep.equal(rows);
        },
      },
    ));

  for (const list of ['collection', 'ring', 'none'] as const) {
    it(`are resolved as far as the page has seen their conflicts (list read: ${list})`, () => {
      const people = new People();
      const write = (text: string) => (ring: Tabring) =>
        collection(ring, 'notes').put({ id: 1, text });
      return people.play(async () => {
        const first = await people.come('ann');
        for (const who of ['bob', 'cem']) await people.come(who);
        await write('')(first);
        await people.go('cem', 'bob');
        await write('ann')(first);
        await people.go('ann');
        for (const who of ['bob', 'cem']) await people.continueAlone(who, write(who));
        const ring = await people.come('ann');
        const notes = collection(ring, 'notes');
        await people.returnTo(ring, 'bob');
        await notes.ready();
        if (list !== 'none') await (list === 'ring' ? ring : notes).conflicts();
        await people.returnTo(ring, 'cem');
        await notes.ready();
        expect(await notes.resolveConflict(1)).to.equal(true);
        const left = (await notes.conflicts()).map(({ row }) => row['text']);
        expect(left).to.deep.equal(list === 'none' ? [] : ['cem']);
      });
    });
  }

  it('have their base in a conflict, as keys do; and two deletions are none', () => {
    const open = (ring: Tabring) => ({ ring, tills: collection(ring, 'tills') });
    const set =
      (sum: number): Work<ReturnType<typeof open>> =>
      ({ ring, tills }) =>
        Promise.all([tills.put({ id: 1, sum }), ring.put('sum', sum), ring.put('note', sum)]);
    return reunite(open, {
      before: set(10),
      ann: set(13),
      bob: page => set(15)(page).then(() => page.ring.delete('note')),
      async after({ tills }, ring) {
        expect((await tills.conflicts())[0]?.base).to.deep.equal({ id: 1, sum: 10 });
        await ring.delete('note');
        expect((await ring.conflicts()).map(({ key, base }) => [key, base])).to.have.deep.members([
          [1, { id: 1, sum: 10 }],
          ['sum', 10],
        ]);
      },
    });
  });

  it('are not listed if the edit that has lost was deleted by its author', () => {
    const people = new People();
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['bob', 'cem']) await people.come(who);
      await collection(first, 'notes').insert({ id: 1 });
      await first.put('note', 'first');
      await people.go('cem', 'bob');
      await Promise.all([collection(first, 'notes').delete(1), first.delete('note')]);
      await people.go('ann');
      // Bob's continuation takes in Cem's edits, so these and his deletions arrive as separate steps.
      await people.continueAlone('bob', async () => {});
      await people.continueAlone('cem', ring =>
        Promise.all([collection(ring, 'notes').update(1, { by: 'cem' }), ring.put('note', 'cem')]),
      );
      const both = [await people.come('bob'), await people.come('cem')];
      await people.until(() => both[0]!.lineage.id === both[1]!.lineage.id, 60_000);
      await Promise.all([collection(both[0]!, 'notes').delete(1), both[0]!.delete('note')]);
      const ring = await people.come('ann');
      await people.until(() => both.every(one => one.lineage.id === ring.lineage.id), 60_000);
      await collection(ring, 'notes').ready();
      expect(await ring.conflicts()).to.deep.equal([]);
    });
  });

  it('can all be resolved at once', () => {
    const people = new People({});
    const ids = Array.from({ length: 30 }, (_, id) => id);
    const edit = (ring: Tabring, text: string) =>
      Promise.all(ids.map(id => collection(ring, 'notes').update(id, { text })));
    return people.play(async () => {
      const first = await people.come('ann');
      await people.come('bob');
      await collection(first, 'notes').insertAll(ids.map(id => ({ id, text: '' })));
      await people.go('bob', 'ann');
      await people.continueAlone('bob', bob => edit(bob, 'bob'));
      const ann = await people.come('ann');
      await edit(ann, 'ann');
      await people.returnTo(ann, 'bob');
      await collection(ann, 'notes').ready();
      const calls = (await ann.conflicts()).map(({ id }) => ann.resolveConflict(id, 'kept'));
      expect(await Promise.all(calls)).to.deep.equal(ids.map(() => true));
      expect(await ann.conflicts()).to.deep.equal([]);
    });
  });

  it("keep both sides' other fields with the manual's hook for the latest edit", () =>
    reunite(
      ring =>
        collection(ring, 'drafts', {
          onMerge: ({ mine, theirs, base, combined, fields }) => {
            if (!base) return undefined;
            const latest = Number(mine['editedAt']) > Number(theirs['editedAt']) ? mine : theirs;
            for (const field of fields) combined[field] = latest[field]!;
            return combined;
          },
        }),
      {
        before: drafts => drafts.insert({ id: 1, text: '', editedAt: 0 }),
        ann: drafts => drafts.update(1, { text: 'ann', title: 'Plan', editedAt: 1 }),
        bob: drafts => drafts.update(1, { text: 'bob', tag: 'work', editedAt: 2 }),
        async after(drafts) {
          const row = { id: 1, text: 'bob', title: 'Plan', tag: 'work', editedAt: 2 };
          expect([await drafts.get(1), await drafts.conflicts()]).to.deep.equal([row, []]);
        },
      },
    ));

  it('are complete in the first query after two continuations for good, without a deleted one', () => {
    // A recovery is recognized by its date, which needs a clock that does not begin at 0.
    const people = new People({ epochMs: EPOCH_MS });
    const ids = Array.from({ length: 280 }, (_, id) => id);
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of ['bob', 'cem']) await people.come(who);
      await collection(first, 'members').insert({ id: 900 });
      await people.go('cem', 'bob', 'ann');
      await people.continueAlone('bob', async () => {}, true);
      // The insertions split the run, so the deleted row is outside its bounds, like one that has moved.
      const work = async (ring: Tabring): Promise<void> => {
        const members = collection(ring, 'members');
        await members.delete(900);
        await members.insertAll(ids.map(id => ({ id })));
      };
      await people.continueAlone('cem', work, true);
      const ring = await people.come('bob');
      await people.returnTo(ring, 'cem');
      expect(await idsIn(collection(ring, 'members'))).to.deep.equal(ids);
    });
  });

  it('can be read and added by a visitor on probation whose tab continues by itself', () => {
    const people = new People({ join: { network: 'n', onMajorityLoss: 'continue' } });
    const group = ['ann', 'bob', 'cem', 'dia'];
    return people.play(async () => {
      const first = await people.come('ann');
      for (const who of group.slice(1)) await people.come(who);
      await collection(first, 'list').insert({ id: 'milk' });
      await people.sim.sleep(70_000);
      expect((await people.come('eve')).snapshot().role).to.equal('probation');
      await people.go('eve', ...group.toReversed());
      const ring = await people.come('eve');
      await people.until(() => ring.lineage.isContinuation, 60_000);
      const list = collection(ring, 'list');
      await list.insert({ id: 'tea' });
      expect(await idsIn(list)).to.deep.equal(['milk', 'tea']);
    });
  });
});
