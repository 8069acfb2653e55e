import { expect } from 'chai';
import * as v from 'valibot';
import { openDb } from '../../../../demo/rooms/data.ts';
import { firstClub } from '../../../../demo/rooms/first-club.ts';
import { serveRooms } from '../../../../demo/rooms/rules.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { Club } from '../club.ts';
import { idsOf } from './teams.ts';

const [day, at] = ['2027-01-01', '2027-01-01T10:00:00.000Z'];

/** The data of Rooms before it had clubs. */
function openFormer(store: PartitionStore) {
  const options = (indexes: Record<string, string[]>) => ({
    row: v.looseObject({ id: v.string() }),
    indexes,
    offline: true,
  });
  const bookings = collection(store, 'bookings', options({ byRoom: ['room', 'day', 'from'] }));
  return {
    bookings,
    comments: collection(store, 'comments', options({ byTime: ['at'] })),
    photos: collection(store, 'photos', { row: v.looseObject({ id: v.string() }) }),
    notes: collection(store, 'notes', options({ mine: ['who', 'at'] })),
    ...actions(store, 'club', {
      book: (tx, wish: { id: string }, { user }) =>
        bookings.in(tx).insert({ ...wish, who: user.id }),
    }),
  };
}

describe('the demo Rooms', () => {
  it('puts the people, rows and pending edits from before it had clubs into the first one', () => {
    const world = new Club();
    const onError = (error: unknown): void => void world.reported.push(error);
    return world.sim.drive(
      async () => {
        const before = await world.join();
        const served = openFormer(before);
        const rules = [
          ...[served.bookings, served.comments, served.notes].map(rows =>
            allow(rows, { read: 'reader', insert: 'writer' }),
          ),
          allow(served.book, { call: 'writer', accepts: v.any() }),
        ];
        const former = await serve(before, { version: 1, rules, onError });
        await former.create();
        const guest = await former.connect();
        const who = (await guest.accept(await former.invite({ level: 'writer' }))).id;
        const old = openFormer(guest);
        const write = async (id: string, from: number): Promise<void> => {
          const wish = { id, room: 'Hall', day, from, to: from + 1, title: id };
          await old.book(wish).saved;
          await old.comments.insert({ id, who, at, text: id, hasPhoto: false });
          await old.notes.insert({ id, who, at, text: id });
        };
        await write('a', 9);
        await served.photos.insert({ id: 'a', who, bytes: new Uint8Array([1, 2, 3]) });
        await outbox(guest).flush();
        await (await serve(before, { version: 2, rules: [] })).close(); // Takes the guest offline.
        await world.until(() => guest.status === 'offline');
        await write('b', 10);
        await former.close();

        const ring = await world.sim.reload(before);
        const club = await firstClub(ring, onError);
        const client = await (await serveRooms(ring, club, onError)).connect();
        const db = openDb(client);
        await outbox(client).flush();
        const lists = await Promise.all([
          db.bookings.where({ club, room: 'Hall', day }).orderBy('from').all({ optimistic: true }),
          db.comments.where({ club }).orderBy('at').all({ optimistic: true }),
          db.notes.where({ club, who: who! }).orderBy('at').all({ optimistic: true }),
        ]);
        expect([outbox(client).state.rejected, world.reported]).to.deep.equal([[], []]);
        expect(client.user.groups).to.deep.equal({ [club]: 'writer' });
        expect((await db.photos.get('a'))?.bytes).to.deep.equal(new Uint8Array([1, 2, 3]));
        expect(lists.map(idsOf)).to.deep.equal(['a b', 'a b', 'a b']);
      },
      { withinMs: 600_000 },
    );
  });
});
