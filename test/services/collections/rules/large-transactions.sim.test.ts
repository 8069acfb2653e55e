import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import { actions, collection, outbox } from '../../../../src/services/collections/index.ts';
import { simulatedDevice } from '../../../../src/testing/simulation/index.ts';
import { errorOf } from '../../../support/errors.ts';
import { isLong } from '../../../support/scale.ts';
import { JOIN, until, withRings } from '../../../support/world.ts';
import { Household } from '../offline/household.ts';

const CARD = v.object({ id: v.number(), list: v.number(), rank: v.number(), state: v.string() });
const ROUND_TRIP_100_MS = { latency: { type: 'uniform', minMs: 49, maxMs: 51 } } as const;
const idsTo = (count: number): number[] => Array.from({ length: count }, (_, id) => id);

function boardOf(ring: Tabring, offline = false) {
  const lists = collection(ring, 'lists', { row: v.object({ id: v.number() }), offline });
  const indexes = { rank: ['rank'], state: ['state'] } as const;
  const cards = collection(ring, 'cards', {
    row: CARD,
    indexes,
    references: { list: lists },
    offline,
  });
  const work = {
    async fill(tx: Transaction, count: number) {
      for (const id of idsTo(count)) {
        await cards.in(tx).insert({ id, list: id, rank: id, state: 'new' });
      }
    },
    async gather(tx: Transaction, count: number) {
      for (const id of idsTo(count)) {
        await cards.in(tx).update(id, { list: 0, rank: -id, state: 'moved' });
      }
    },
    async drop(tx: Transaction, list: number) {
      for (const { id } of await cards.in(tx).where({ list }).all()) await cards.in(tx).delete(id);
      await lists.in(tx).delete(list);
    },
  };
  return { lists, cards, work };
}

describe('one transaction with many rows that have two indexes and a reference', () => {
  it('inserts, changes and deletes 1,000, one after the other, at round trips of 100 ms', () =>
    withRings({ count: 2, network: ROUND_TRIP_100_MS }, async ([ann, bob]) => {
      const [{ lists, cards, work }, other] = [boardOf(ann), boardOf(bob)];
      await other.lists.insertAll(idsTo(1_000).map(id => ({ id })));
      await ann.transaction(tx => work.fill(tx, 1_000));
      await ann.transaction(tx => work.gather(tx, 1_000));
      const queries = [{ list: 0 }, { state: 'moved' }, { rank: { to: 1 } }, { state: 'new' }];
      const counts = await Promise.all(queries.map(query => other.cards.where(query).count()));
      expect(counts).to.eql([1_000, 1_000, 1_000, 0]);
      await ann.transaction(tx => work.drop(tx, 0));
      await ann.transaction(async tx => {
        for (const id of idsTo(1_000)) await lists.in(tx).delete(id);
      });
      expect([await cards.where({}).count(), await other.lists.where({}).count()]).to.eql([0, 0]);
    }));

  it('inserts 1,000 at once in a browser without the data, at round trips of 100 ms', () =>
    withRings({ count: 1, settleMs: 0, network: ROUND_TRIP_100_MS }, async ([ann], sim) => {
      await boardOf(ann).lists.insertAll(idsTo(1_000).map(id => ({ id })));
      const guest = await sim.join({ ...JOIN, role: 'guest' });
      const { cards } = boardOf(guest);
      const rows = idsTo(1_000).map(id => ({ id, list: id, rank: id, state: 'new' }));
      await guest.transaction(tx => Promise.all(rows.map(row => cards.in(tx).insert(row))));
      expect(await cards.where({ state: 'new' }).count()).to.equal(1_000);
    }));

  it('names rows and the limit when it is full, and writes nothing', () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring]) => {
      const { lists, cards } = boardOf(ring);
      await lists.insert({ id: 0 });
      const fill = (state: string) =>
        ring.transaction(async tx => {
          for (let id = 0; id < 5_000; id++) {
            await cards.in(tx).insert({ id, list: 0, rank: 0, state });
          }
        });
      const [many, large] = [await errorOf(fill('')), await errorOf(fill('x'.repeat(700)))];
      expect([many.code, large.code]).to.eql(['invalid-argument', 'invalid-argument']);
      expect(many.message).to.match(/full after 399\d changed rows.*16,000 rows and index entries/);
      expect(large.message).to.match(/full after \d+ changed rows.*4 MiB of rows/);
      expect(await cards.where({}).count()).to.equal(0);
    }));

  const count = isLong ? 1_000 : 150;

  it('can be an action that was taken offline', () =>
    Household.withHost(async (household, host) => {
      const [, ring] = await household.open('ann');
      const { lists, cards, work } = boardOf(ring, true);
      const board = actions(ring, 'board', work);
      await boardOf(host).lists.insertAll(idsTo(count).map(id => ({ id })));
      await household.until(() => outbox(ring).state.status === 'online');
      await household.sim.sleep(2_000);
      expect(await lists.localRows()).to.have.length(count);
      household.cut(ring);
      await household.until(() => outbox(ring).state.status === 'offline');
      const calls = [board.fill(count), board.gather(count)];
      await Promise.all(calls.map(({ saved }) => saved));
      expect(await cards.where({ list: 0 }).count({ optimistic: true })).to.equal(count);
      household.sim.heal();
      await Promise.all(calls.map(({ committed }) => committed));
      expect(await boardOf(host).cards.where({ list: 0 }).count()).to.equal(count);
    }));

  it("can be a client's action", () =>
    withRings({ count: 1, settleMs: 0 }, async ([ring], sim) => {
      const { lists, cards, work } = boardOf(ring);
      await lists.insertAll(idsTo(count).map(id => ({ id })));
      const rules = [
        ...[lists, cards].map(rows => allow(rows, { read: 'reader' })),
        ...Object.values(actions(ring, 'board', work)).map(action =>
          allow(action, { call: 'writer', accepts: v.number() }),
        ),
      ];
      const gateway = await serve(ring, { rules });
      const { address } = await gateway.create();
      const client = await simulatedDevice(sim).connect({ network: JOIN.network, address });
      await client.accept(await gateway.invite({ level: 'writer' }));
      const remote = boardOf(client as unknown as Tabring, true);
      const board = actions(client, 'board', remote.work);
      await board.fill(count).committed;
      await board.gather(count).committed;
      expect(await cards.where({ list: 0 }).count()).to.equal(count);
      await board.drop(0).committed;
      await until(sim, async () => (await remote.cards.where({}).count()) === 0);
      expect([await cards.where({}).count(), await lists.get(0)]).to.eql([0, undefined]);
    }));
});
