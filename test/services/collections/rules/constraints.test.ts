import { expect } from 'chai';
import * as v from 'valibot';
import { ringContextOf } from '../../../../src/services/collections/ring/ring-backend.ts';
import {
  collection,
  UndoManager,
  type PartitionStore,
  type Violation,
} from '../../../../src/services/collections/index.ts';
import { describeInLabs } from '../labs.ts';
import { codeOf, expectInvalidArguments, messageOf } from '../tasks.ts';
import {
  BOOKING,
  booking,
  bookingsOf,
  BY_ROOM,
  deaf,
  idsOf,
  INDEXED,
  interrupted,
  LARGE,
  SLOT,
  splitAt,
  type Booking,
} from './bookings.ts';

const OK = 'no error';

const slotsOf = (store: PartitionStore) =>
  collection(store, 'bookings', { row: BOOKING, noOverlap: SLOT });
const roomsOf = (store: PartitionStore) =>
  collection(store, 'rooms', { row: v.object({ id: v.string() }) });

function clubOf(store: PartitionStore) {
  const rooms = roomsOf(store);
  const bookings = collection(store, 'bookings', { row: BOOKING, references: { room: rooms } });
  return { rooms, bookings };
}

const inWords = (violations: readonly Violation<Booking>[]): string[] =>
  violations.map(({ constraint, code, row, other }) =>
    [constraint, code, row.id, other?.id ?? []].flat().join(' '),
  );

describeInLabs('noOverlap', (it, lab) => {
  it('refuses exactly the intervals that overlap one of the same room', async () => {
    const slots = slotsOf(await lab.openTab());
    await slots.insertAll([{ ...booking('a', 10, 20), ...LARGE }, booking('b', 30, 40)]);
    await slots.insertAll([
      booking('open', 12, null),
      { ...booking('nowhere', 0, 99), room: null },
    ]);
    await splitAt(slots, BY_ROOM, ['hall', 11]);
    const cases = [
      [5, 11, 'overlap'],
      [19, 25, 'overlap'],
      [13, 14, 'overlap'],
      [0, 99, 'overlap'],
      [30, 40, 'overlap'],
      [25, 25, 'invalid-row'],
      [26, 25, 'invalid-row'],
      [20, 30, OK],
      [5, 10, OK],
    ] as const;
    for (const [from, to, code] of cases) {
      expect(await codeOf(slots.insert(booking(`${from}-${to}`, from, to))), `${from}`).to.eql(
        code,
      );
    }
    await slots.insert({ ...booking('c', 10, 20), room: 'attic' });
    expect(await messageOf(slots.update('c', { room: 'hall' }))).to.equal(
      'the row "c" overlaps the row "a" in [from, to), with the same room',
    );
    await slots.update('b', { from: 35, to: 45 });
    expect(await codeOf(slots.update('b', { from: 29 })), 'behind its own row').to.eql('overlap');
    // Updates that wait for each other are merged, and one refusal must not take the others along.
    const updates = [{ note: '1' }, { from: 0 }, { note: '2' }].map(one => slots.update('b', one));
    expect(await Promise.all(updates.map(codeOf))).to.eql([OK, 'overlap', OK]);
    expect(await slots.violations()).to.eql([]);
  });

  it('holds between tabs, within a transaction, in bulk and in an undo', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const slots = slotsOf(store);
    await slots.ready();
    const unaware = collection(other, 'bookings', { row: BOOKING });
    const book = (tx: Parameters<typeof slots.in>[0]) => slots.in(tx).insert(booking('a', 10, 20));
    const racing = interrupted(store, book, () => unaware.insert(booking('b', 15, 25)));
    expect(await codeOf(racing)).to.equal('overlap');
    expect(await codeOf(unaware.put(booking('c', 24, 26)))).to.equal('overlap');

    const codes = await store.transaction(tx =>
      Promise.all(
        [30, 31, 32].map(from => codeOf(slots.in(tx).insert(booking(`${from}`, from, 35)))),
      ),
    );
    expect(codes).to.have.members([OK, 'overlap', 'overlap']);

    const many = Array.from({ length: 70 }, (_, i) => booking(`many ${i}`, 100 + ((i * 11) % 70)));
    expect(await unaware.insertAll(many)).to.equal(70);
    expect(await codeOf(slots.insertAll([booking('x', 200, 210), booking('y', 205)]))).to.eql(
      'overlap',
    );

    const undo = new UndoManager(store);
    await undo.transaction(tx => slots.in(tx).delete('b'));
    await unaware.insert(booking('d', 20));
    expect([await codeOf(undo.undo()), undo.state.canUndo]).to.eql(['overlap', false]);
    expect([await slots.where({}).count(), await slots.violations()]).to.eql([72, []]);
  });

  it('checks existing rows in ready, and lists those that break it', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const former = bookingsOf(deaf(other));
    await former.insertAll([
      ...[booking('long', 0, 50), booking('a', 10), booking('b', 20), booking('c', 50)],
      ...[booking('backwards', 70, 60), { ...booking('elsewhere', 10), room: 'attic' }],
    ]);
    const slots = collection(store, 'bookings', { ...INDEXED, noOverlap: SLOT });
    expect(await messageOf(slots.ready())).to.match(/slot of bookings is broken .* 2 more/);
    expect(inWords(await slots.violations())).to.eql([
      'slot invalid-row backwards',
      'slot overlap a long',
      'slot overlap b long',
    ]);
    expect(await codeOf(former.insert(booking('d', 50))), 'it is in force').to.equal('overlap');
    await slots.update('a', { note: 'other fields can still change' });
    await slots.delete('backwards');
    expect(await codeOf(slots.ready())).to.equal('overlap');
    await slots.update('long', { to: 10 });
    await slots.ready();
    const { indexes } = await ringContextOf(slots)!.layout.readSchema();
    expect(indexes.flatMap(({ constraints = [] }) => constraints)).to.eql([
      { type: 'noOverlap', to: 'to', isChecked: true },
    ]);

    await slots.rebuild();
    expect(await codeOf(slots.insert(booking('d', 50)))).to.equal('overlap');
    await slots.dropIndex(BY_ROOM);
    await slots.insert(booking('d', 50));
  });

  it('makes a write wait for its new index', async () => {
    const store = await lab.openTab();
    await collection(store, 'bookings', { row: BOOKING }).insert(booking('a', 10, 20));
    expect(await codeOf(slotsOf(store).insert(booking('b', 15)))).to.equal('overlap');
  });
});

describeInLabs('references', (it, lab) => {
  it('refuse a row without its parent, and the deletion of a parent', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const unaware = roomsOf(deaf(other));
    await unaware.insertAll([{ id: 'hall' }, { id: 'hall 2' }, { id: 'attic' }]);
    const { rooms, bookings } = clubOf(store);
    await bookings.insertAll([booking('a', 1), { ...booking('b', 1), room: null }]);
    expect(await messageOf(bookings.update('b', { room: 'cellar' }))).to.equal(
      'the room of the row "b" is "cellar", but rooms has no such row',
    );
    expect(await codeOf(bookings.insert({ ...booking('c', 1), room: 'x' }))).to.equal('not-found');
    expect(await messageOf(unaware.delete('hall'))).to.equal(
      'the row "hall" of rooms cannot be deleted: the room of the row "a" of bookings refers to it',
    );
    expect(await codeOf(rooms.clear())).to.equal('referenced');
    expect(await rooms.where({ id: { prefix: 'hall ' } }).delete()).to.equal(1);
    await store.transaction(async tx => {
      await rooms.in(tx).insert({ id: 'cellar' });
      await bookings.in(tx).update('a', { room: 'cellar' });
      await rooms.in(tx).delete('hall');
    });
    expect(idsOf(await bookings.where({ room: 'cellar' }).all())).to.equal('a');
    await bookings.dropIndex(['room']);
    expect(await unaware.delete('cellar')).to.equal(true);
  });

  it('hold when a child is added while its parent is deleted', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const [mine, theirs] = [clubOf(store), clubOf(other)];
    await mine.bookings.ready();
    await mine.rooms.insert({ id: 'hall' });
    const deleting = interrupted(
      store,
      tx => mine.rooms.in(tx).delete('hall'),
      () => theirs.bookings.insert(booking('a', 1)),
    );
    expect(await codeOf(deleting)).to.equal('referenced');
    await mine.bookings.delete('a');
    const inserting = interrupted(
      store,
      tx => mine.bookings.in(tx).insert(booking('a', 1)),
      () => theirs.rooms.delete('hall'),
    );
    expect(await codeOf(inserting)).to.equal('not-found');
    await mine.rooms.insert({ id: 'hall' });
    const both = await store.transaction(tx =>
      Promise.all(
        [mine.bookings.in(tx).insert(booking('a', 1)), mine.rooms.in(tx).delete('hall')].map(
          codeOf,
        ),
      ),
    );
    expect(both.filter(code => code === OK)).to.have.length(1);
    expect(await mine.bookings.violations()).to.eql([]);
  });

  it('keep a parent while its children are being rebuilt', async () => {
    const { rooms, bookings } = clubOf(await lab.openTab());
    await rooms.insert({ id: 'hall' });
    await bookings.insert(booking('a', 1));
    await bookings.close();
    await ringContextOf(bookings)!.layout.beginAnew(); // The first step of `rebuild`.
    const unaware = roomsOf(await lab.openTab());
    expect(await codeOf(unaware.delete('hall'))).to.equal('index-building');
    expect(await codeOf(rooms.delete('hall'))).to.equal('referenced');
    expect(await codeOf(unaware.delete('hall'))).to.equal('referenced');
  });

  it('are checked for existing rows in ready', async () => {
    const store = await lab.openTab();
    await bookingsOf(store).insertAll([booking('a', 1), { ...booking('b', 1), room: 'attic' }]);
    const { rooms, bookings } = clubOf(store);
    await rooms.insert({ id: 'attic' });
    expect(await codeOf(bookings.ready())).to.equal('not-found');
    expect(inWords(await bookings.violations())).to.eql(['room not-found a']);
    await rooms.insert({ id: 'hall' });
    await bookings.ready();
  });

  it('and noOverlap refuse wrong options', async () => {
    const [store, other] = [await lab.openTab(), await lab.openTab()];
    const rules = [null, {}, { from: 'a', to: 'a' }, { equal: 'room', from: 'a', to: 'b' }];
    const options = [
      ...[...rules, { equals: ['room'], from: 'a', to: 'b' }].map(slot => ({
        noOverlap: { slot },
      })),
      ...['rooms', roomsOf(other)].map(room => ({ references: { room } })),
      ...[{ noOverlap: [] }, { references: 'rooms' }],
    ];
    await expectInvalidArguments(
      options.map(
        each => () => collection(store, 'bookings', { row: BOOKING, ...(each as object) }),
      ),
    );
  });
});
