import { expect } from 'chai';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { allow } from '../../../src/services/access/gateway/index.ts';
import type { WorldOptions } from '../../support/world.ts';
import { Club } from './club.ts';

const open = (store: PartitionStore, name: string, offline = false) =>
  collection<{ id: string; cents: number }>(store, name, { offline });

describe('the offline copies of a client', () => {
  it('have a whole commit when it opens one that only other clients have followed', () => {
    let isWithheld = false;
    const tamper: WorldOptions['tamper'] = (_host, _to, message) => {
      const { type } = 'payload' in message ? (message.payload as { type: string }) : message;
      return isWithheld && type === 'observe.changes' ? null : message;
    };
    const names = ['debits', 'credits'];
    const rules = (_: unknown, ring: PartitionStore) =>
      names.map(name => allow(open(ring, name), { read: 'reader' }));
    return Club.run(
      async (club, { ring }) => {
        // An owner would learn of the commit without a message.
        const via = [await club.serve(await club.join({ role: 'guest' }), { rules })];
        await club.sim.sleep(5_000);
        const both = names.map(name => open(ring, name));
        const book = (cents: number) =>
          ring.transaction(tx => Promise.all(both.map(one => one.in(tx).put({ id: 'a', cents }))));
        await book(1);
        const copyOf = async (name: string) => {
          const { client } = await club.admit('reader', { via });
          const rows = open(client, name, true);
          await rows.localRows();
          return { client, rows };
        };
        const ann = await copyOf('debits');
        await copyOf('credits');
        await club.sim.sleep(1_000);
        isWithheld = true;
        await book(2);
        await copyOf('credits'); // The gateway catches up with the credits alone.
        const [credit] = await open(ann.client, 'credits', true).localRows();
        const [debit] = await ann.rows.localRows();
        expect([credit?.cents, debit?.cents]).to.deep.equal([2, 2]);
      },
      { rules },
      { tamper },
    );
  });
});
