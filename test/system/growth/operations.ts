import assert from 'node:assert/strict';
import { allow } from '../../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { Club } from '../../services/access/club.ts';
import type { CallCounter } from './call-counter.ts';
import { Meter, type Counts } from './meter.ts';

type Bill = { id: string; home: string; day: number; cents: number };

const openBills = (store: PartitionStore, offline = false) =>
  collection<Bill>(store, 'bills', { indexes: { byDay: ['home', 'day'] }, offline });

/** The counts of each operation, by its name. */
export function countAmong(size: number, calls: CallCounter): Promise<Map<string, Counts>> {
  const levels = { read: 'reader', insert: 'writer', update: 'writer' } as const;
  const rules = (_: unknown, ring: PartitionStore) => [
    allow(openBills(ring), { group: 'home', ...levels }),
  ];
  return Club.run(
    async (club, { gateway }) => {
      const [peer, withCopy] = await club.joinAll(2);
      const admit = async (home: string) => {
        const { client } = await club.admit('reader');
        await client.accept(await gateway.groups.invite(home, { level: 'writer' }));
        return client;
      };
      const { id: home } = await gateway.groups.create({ label: 'large' });
      const { id: small } = await gateway.groups.create({ label: 'small' });
      const bill = (day: number): Bill => ({ id: `bill ${day}`, home, day, cents: 0 });
      const bills = openBills(peer);
      await bills.insertAll(Array.from({ length: size }, (_, day) => bill(day)));
      await bills.insert({ ...bill(-1), home: small });
      await club.sim.sleep(15_000);

      const meter = new Meter(club.sim, calls);
      const counts = new Map<string, Counts>();
      const count = async (name: string, operation: (run: number) => Promise<unknown>) =>
        counts.set(name, await meter.measure(operation));
      const countRows = async (who: string, store: PartitionStore, offline: boolean) => {
        const own = openBills(store, offline);
        if (offline) await own.localRows();
        await club.sim.sleep(15_000);
        await count(`${who}: update`, async run => {
          await own.update(`bill ${run}`, { cents: club.sim.nowMs });
          if (offline) await outbox(store).flush();
        });
        // A client leaves its group to the gateway.
        const scope = store === peer || store === withCopy ? { home } : {};
        await count(`${who}: page of 20 rows`, async run => {
          const query = own.where({ ...scope, day: { from: 100 + run } }).orderBy('day');
          assert.equal(
            (await query.page({ size: 20, ...(offline && { consistency: 'local' }) })).rows.length,
            20,
          );
        });
        return own;
      };

      await count('peer: put', run => peer.put('key', run));
      await count('peer: get', () => peer.get('key'));
      await count('peer: insert', run => bills.insert(bill(size + run)));
      await count('peer: get of a row', run => bills.get(`bill ${run}`));
      await countRows('peer', peer, false);
      await (await countRows('offline peer', withCopy, true)).close();
      await countRows('client', await admit(home), false);
      await countRows('offline client', await admit(home), true);
      const neighbour = await admit(small);
      const few = openBills(neighbour, true);
      await few.localRows();
      await count('offline client of a small group: update', async run => {
        await few.update('bill -1', { cents: 1 + run });
        await outbox(neighbour).flush();
      });
      return counts;
    },
    { rules },
    { slotCount: 4, degree: 4 },
  );
}
