import { expect } from 'chai';
import type { Tabring } from '../../../../src/index.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { drawings, Household } from '../offline/household.ts';
import { messageOf } from '../tasks.ts';
import { booking, idsOf, INDEXED, type Booking } from './bookings.ts';

function openClub(ring: Tabring) {
  const bookings = collection(ring, 'bookings', { ...INDEXED, offline: true });
  const online = collection(ring, 'online', INDEXED);
  const club = actions(ring, 'club', {
    async book(tx, row: Booking) {
      const before = bookings.in(tx).where({ room: row.room, from: { to: row.to } });
      const last = await before.orderBy('from', { reverse: true }).first();
      if (last && Number(last.to) > row.from) throw new Error('taken');
      await bookings.in(tx).insert(row);
    },
    async replace(tx, row: Booking) {
      await bookings.in(tx).delete('a');
      await bookings.in(tx).insert(row);
      const note = idsOf(await bookings.in(tx).where({ room: 'hall' }).all());
      await bookings.in(tx).update(row.id, { note });
    },
    async tally(tx) {
      const count = await online.in(tx).where({}).count();
      await bookings.in(tx).insert(booking(`${count} online`, 99));
    },
  });
  return { ring, bookings, club };
}

/** Two people with complete copies, who then lose their connection. */
async function twoOffline(household: Household) {
  const [ann, bob] = [
    openClub((await household.open('ann'))[1]),
    openClub((await household.open('bob'))[1]),
  ];
  const has = (status: string) => [ann, bob].every(one => outbox(one.ring).state.status === status);
  await household.until(() => has('online'));
  await household.sim.sleep(2_000);
  household.cut(ann.ring, bob.ring);
  await household.until(() => has('offline'));
  return { ann, bob };
}

describe('a query in an action', () => {
  it('answers from the local rows with pending writes, and the commit decides', () =>
    Household.withHost(async household => {
      const { ann, bob } = await twoOffline(household);
      const shown = drawings(bob.bookings.where({ room: 'hall' }));
      const local = async () => idsOf(await bob.bookings.where({}).all({ optimistic: true }));
      const rows = [booking('b', 10, 20), booking('c', 15, 25), booking('d', 30), booking('e', 30)];
      const calls = rows.map(row => bob.club.book(row));
      await Promise.all(calls.map(({ saved }) => saved));
      expect(await local()).to.equal('b,d');

      const first = ann.club.book(booking('a', 5, 12));
      household.cut(bob.ring);
      await first.committed;
      household.sim.heal();
      const outcomes = await Promise.all(calls.map(({ committed }) => messageOf(committed)));
      expect(outcomes.map(text => text === 'taken')).to.eql([true, false, false, true]);
      await household.until(() => idsOf(shown.at(-1) ?? []) === 'a,c,d');
    }));

  it('runs again when an earlier action is withdrawn, and sees its own writes', () =>
    Household.withHost(async household => {
      const { ann } = await twoOffline(household);
      const local = () => ann.bookings.where({ room: 'hall' }).all({ optimistic: true });
      for (const row of [booking('x', 1, 9), booking('a', 5)]) await ann.club.book(row).saved;
      await outbox(ann.ring).cancel(outbox(ann.ring).state.pending[0]!.id);
      expect(idsOf(await local())).to.equal('a');
      await ann.club.book(booking('b', 20)).saved;
      await ann.club.replace(booking('c', 10)).saved;
      await ann.club.tally().saved; // Shows nothing: its collection is not an offline one.
      const wanted = [{ ...booking('c', 10), note: 'c,b' }, booking('b', 20)];
      expect(await local()).to.eql(wanted);
      household.sim.heal();
      await outbox(ann.ring).flush();
      expect(await local()).to.eql([...wanted, booking('0 online', 99)]);
    }));

  it('sees the earlier actions of the same commit', () =>
    Household.withHost(async household => {
      const { ann } = await twoOffline(household);
      const transactions = new Set<unknown>();
      const { counted } = actions(ann.ring, 'counter', {
        async counted(tx, id: string) {
          if (tx.attempt) transactions.add(tx);
          const rows = ann.bookings.in(tx);
          await rows.insert(booking(id, await rows.where({ room: 'hall' }).count()));
        },
      });
      for (const id of ['a', 'b', 'c']) await counted(id).saved;
      household.sim.heal();
      await outbox(ann.ring).flush();
      expect(transactions.size).to.equal(1);
      expect((await ann.bookings.where({}).all()).map(({ from }) => from)).to.eql([0, 1, 2]);
    }));
});
