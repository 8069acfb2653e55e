import { expect } from 'chai';
import * as v from 'valibot';
import {
  collection,
  UndoManager,
  type PartitionStore,
  type StoreTransaction,
} from '../../../../src/services/collections/index.ts';
import { withRings } from '../../../support/world.ts';
import { describeInLabs } from '../labs.ts';
import { codeOf, messageOf, untilEqual } from '../tasks.ts';
import { interrupted, keysOf, OK, slot, SLOT } from './bookings.ts';

const DEFERRED = { deferred: true };

function boardOf(store: PartitionStore) {
  const lists = collection(store, 'lists');
  const cards = collection(store, 'cards', {
    references: { list: { to: lists, onDelete: 'cascade' }, blocker: 'self' },
    unique: { code: ['code'] },
  });
  const notes = collection(store, 'notes', {
    references: {
      card: { to: cards, onDelete: 'cascade' },
      reply: { to: 'self', onDelete: 'cascade' },
      list: lists,
    },
  });
  return { lists, cards, notes, all: () => keysOf(lists, cards, notes) };
}

/** The list A with two cards and their notes, two of which reply to each other; the list B with one card. */
async function filledBoard(store: PartitionStore) {
  const board = boardOf(store);
  const { lists, cards, notes } = board;
  await lists.insertAll([{ id: 'A' }, { id: 'B' }]);
  await cards.insertAll([
    { id: 'a1', list: 'A', code: 1 },
    { id: 'a2', list: 'A', blocker: 'a1' },
    { id: 'b1', list: 'B' },
  ]);
  await notes.insertAll([
    { id: 'n1', card: 'a1', list: 'A' },
    { id: 'n2', reply: 'n1', list: 'A' },
  ]);
  await notes.update('n1', { reply: 'n2' });
  return board;
}

const FULL = 'A B a1 a2 b1 n1 n2';

describeInLabs('a cascade', (it, lab) => {
  it('passes levels and cycles, and is refused whole if a row outside it refers into it', async () => {
    const store = await lab.openTab();
    const { lists, cards, all } = await filledBoard(store);
    await cards.update('b1', { blocker: 'a1' });
    expect(await store.transaction(tx => messageOf(lists.in(tx).delete('A')))).to.equal(
      'the row "a1" of cards cannot be deleted: the blocker of the row "b1" of cards refers to it',
    );
    expect(await all()).to.equal(FULL);
    await cards.update('b1', { blocker: null });
    const late = () => cards.put({ id: 'late', list: 'A' });
    await interrupted(store, tx => lists.in(tx).delete('A'), late);
    expect(await all()).to.equal('B b1');
    await cards.update('b1', { code: 1 });
  });

  it('runs in a page that knows only the parent, unless a later page takes it back', async () => {
    const store = await lab.openTab();
    const { lists, all } = await filledBoard(store);
    const other = await lab.openTab();
    const [unaware, undo] = [collection(other, 'lists'), new UndoManager(other)];
    await undo.transaction(tx => unaware.in(tx).delete('A'));
    expect(await all()).to.equal('B b1');
    await undo.undo();
    expect(await all()).to.equal(FULL);
    await collection(store, 'cards', { references: { list: lists } }).ready();
    expect(await codeOf(unaware.delete('B'))).to.equal('referenced');
  });

  it('is undone and redone, but an undo never takes the rows of others along', async () => {
    const store = await lab.openTab();
    const [{ lists, cards, all }, undo] = [await filledBoard(store), new UndoManager(store)];
    await undo.transaction(tx => lists.in(tx).delete('A'));
    await undo.undo();
    expect(await all()).to.equal(FULL);
    await undo.redo();
    expect(await all()).to.equal('B b1');
    await undo.transaction(tx => lists.in(tx).insert({ id: 'C' }));
    await cards.insert({ id: 'c1', list: 'C' });
    expect([await codeOf(undo.undo()), await all()]).to.eql(['referenced', 'B C b1 c1']);
  });

  it('reaches a child whose parent is a default that an older page has left out', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const lists = collection(store, 'lists');
    await lists.insert({ id: 'inbox' });
    await collection(other, 'cards').insert({ id: 'old' });
    const cards = collection(store, 'cards', {
      row: v.object({ id: v.string(), list: v.optional(v.string(), 'inbox') }),
      references: { list: { to: lists, onDelete: 'cascade' } },
    });
    await lists.delete('inbox');
    expect(await keysOf(cards)).to.equal('');
  });
});

describeInLabs('a reference', (it, lab) => {
  it('holds before its collection is first used, soon in other tabs too', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const unaware = collection(other, 'rooms');
    await unaware.insertAll([{ id: 'hall' }, { id: 'attic' }]);
    await collection(other, 'slots').insert(slot('a', 1, 2));
    await collection(other, 'keys').insert({ id: 1, room: 'attic' });
    const rooms = collection(store, 'rooms');
    collection(store, 'keys', { references: { room: rooms } });
    await rooms.get('hall');
    collection(store, 'slots', { references: { room: rooms } });
    expect(await codeOf(rooms.delete('hall'))).to.equal('referenced');
    const attempt = async (tx: StoreTransaction) =>
      tx.abort(await codeOf(unaware.in(tx).delete('attic')));
    await untilEqual(() => other.transaction(attempt).catch((code: unknown) => code), 'referenced');
  });
});

describe('on a ring', () => {
  it('deferred checks see only the end of the transaction', () =>
    withRings({ count: 1, settleMs: 0, hasCodec: false }, async ([ring]) => {
      const rooms = collection(ring, 'rooms');
      const slots = collection(ring, 'slots', {
        noOverlap: SLOT,
        unique: { code: ['code'] },
        references: { room: rooms },
      });
      await rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
      const [a, b] = [
        { ...slot('a', 1, 2), code: 'x' },
        { ...slot('b', 2, 3), code: 'y' },
      ];
      await slots.insertAll([a, b, slot('c', 1, 2, 'attic')]);
      const undo = new UndoManager(ring);
      type Work = (own: ReturnType<typeof slots.in>, tx: StoreTransaction) => Promise<unknown>;
      const run = (work: Work) => codeOf(undo.transaction(tx => work(slots.in(tx, DEFERRED), tx)));
      expect(await run(own => own.update('a', { to: 3 }))).to.equal('overlap');
      expect(await run(own => own.update('a', { code: 'y' }))).to.equal('duplicate');
      expect(await run(own => own.update('a', { from: 5 }))).to.equal('invalid-row');
      expect(await run(own => own.update('a', { room: 'cellar' }))).to.equal('not-found');
      expect(await run((_, tx) => rooms.in(tx, DEFERRED).delete('hall'))).to.equal('referenced');
      const andBack: Work = async (own, tx) => {
        await own.update('c', { room: null });
        await rooms.in(tx).delete('attic');
        await own.update('c', { room: 'attic' });
      };
      expect(await run(andBack)).to.equal('not-found');

      const swap: Work = async (own, tx) => {
        await own.put({ ...b, id: 'a' });
        await slots.in(tx).update('a', { note: 'deferred like the first write' });
        await rooms.in(tx, DEFERRED).delete('hall');
        await own.put({ ...a, id: 'b' });
        await rooms.in(tx).insert({ id: 'hall' });
        expect(await own.where({ code: 'y' }).first()).to.include({ id: 'a' });
      };
      expect(await run(swap)).to.equal(OK);
      expect(await codeOf(slots.insert(slot('d', 2, 3)))).to.equal('overlap');
      expect(await codeOf(slots.insert({ id: 'd', code: 'y' }))).to.equal('duplicate');
      await undo.undo();
      expect(await slots.where({ room: 'hall' }).all()).to.eql([a, b]);
      expect([await slots.where({ code: 'x' }).all(), await slots.conflicts()]).to.eql([[a], []]);
    }));
});

describeInLabs('clear', (it, lab) => {
  it('takes several transactions for cascades that do not fit into one', async () => {
    const store = await lab.openTab();
    const lists = collection(store, 'lists');
    const cards = collection(store, 'cards', {
      references: { list: { to: lists, onDelete: 'cascade' } },
    });
    await lists.insertAll([0, 1, 2, 3].map(id => ({ id })));
    await cards.insertAll(Array.from({ length: 160 }, (_, id) => ({ id, list: id % 4 })));
    expect([await lists.clear(), await keysOf(cards)]).to.eql([4, '']);
  });
});
