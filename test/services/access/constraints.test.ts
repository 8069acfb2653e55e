import { expect } from 'chai';
import { allow } from '../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  UndoManager,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import * as v from 'valibot';
import { keysOf, slot, SLOT } from '../collections/rules/bookings.ts';
import { codeOf } from '../collections/tasks.ts';
import { until } from '../../support/world.ts';
import { Club } from './club.ts';

function boardOf(store: PartitionStore, offline = false) {
  const rooms = collection(store, 'rooms', { offline });
  const slots = collection(store, 'slots', {
    noOverlap: { slot: { ...SLOT.slot, openEnd: true } },
    unique: { code: ['code'] },
    references: { room: { to: rooms, onDelete: 'cascade' } },
    offline,
  });
  const board = actions(store, 'board', {
    async move(tx, rows: ReturnType<typeof slot>[]) {
      for (const row of rows) await slots.in(tx, { deferred: true }).put(row);
    },
    close: (tx, room: string) => rooms.in(tx).delete(room),
  });
  return { rooms, slots, board };
}

function rules(_: unknown, ring: PartitionStore) {
  const { rooms, slots, board } = boardOf(ring);
  return [
    allow(rooms, { read: 'reader', delete: 'writer' }),
    allow(slots, { read: 'reader', insert: 'writer', update: 'writer' }),
    allow(board.move, { call: 'writer', accepts: v.any() }),
  ];
}

const at = (time: string): string => `2027-03-01T${time}`;

describe('constraints', () => {
  for (const mode of ['offline peer', 'client', 'offline client']) {
    it(`hold for the writes and actions of the ${mode}`, () =>
      Club.run(
        async (club, { ring, errors }) => {
          const served = boardOf(ring);
          await served.rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
          const [a, b] = [
            { ...slot('a', 1, 2), code: 1 },
            { ...slot('b', 2, 3), code: 2 },
          ];
          await served.slots.insertAll([a, b, slot('c', at('09:00Z'), at('10:00Z'), 'attic')]);
          const isPeer = mode === 'offline peer';
          const store = isPeer ? await club.join() : (await club.admit('writer')).client;
          const { rooms, slots, board } = boardOf(store, mode !== 'client');
          await Promise.all([rooms.localRows(), slots.localRows()].map(codeOf));

          const sameHour = slot('d', at('11:30+02:00'), null, 'attic');
          expect(await codeOf(slots.insert(sameHour))).to.equal('overlap');
          await slots.insert(slot('d', 3, Infinity));
          await slots.update('d', { from: 4, to: Infinity });
          expect(await codeOf(slots.insert(slot('e', 8, 9)))).to.equal('overlap');

          // The second action would repair the first one, if they shared their checks.
          const halves = [board.move([{ ...b, id: 'a' }]), board.move([{ ...a, id: 'b' }])];
          expect(await Promise.all(halves.map(one => codeOf(one.committed)))).to.eql([
            'duplicate',
            'duplicate',
          ]);
          expect(errors.splice(0), "the gateway's onError").to.have.length(isPeer ? 0 : 2);
          await board.move([
            { ...b, id: 'a' },
            { ...a, id: 'b' },
          ]).committed;
          expect(await served.slots.get('a')).to.eql({ ...b, id: 'a' });

          await rooms.delete('hall');
          expect(await keysOf(rooms, slots)).to.equal('attic c');
          await until(club.sim, () => outbox(store).state.pending.length === 0);
          expect(await keysOf(served.rooms, served.slots)).to.equal('attic c');
          if (!isPeer) return;

          const undo = new UndoManager(store);
          club.sim.partition([[club.sim.tabOf(store as typeof ring).id]]);
          await undo.action(board.close('attic'));
          expect(await keysOf(rooms, slots)).to.equal('');
          await undo.undo();
          expect(await keysOf(rooms, slots)).to.equal('attic c');
          club.sim.heal();
          await until(club.sim, () => outbox(store).state.pending.length === 0);
          expect(await keysOf(served.rooms, served.slots)).to.equal('attic c');
        },
        { rules },
      ));
  }

  it("cascade for a client only where the gateway's own code says so", () =>
    Club.run(
      async club => {
        const other = await club.join();
        const rooms = collection(other, 'rooms');
        const references = { room: { to: rooms, onDelete: 'cascade' } } as const;
        await rooms.insert({ id: 'hall' });
        await collection(other, 'keys', { references }).insert({ id: 1, room: 'hall' });
        const { client } = await club.admit('writer');
        expect(await codeOf(collection(client, 'rooms').delete('hall'))).to.equal('referenced');
      },
      { rules },
    ));
});
