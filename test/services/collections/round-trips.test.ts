import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { actions, collection } from '../../../src/services/collections/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { inPlace, PLACES } from '../../api/places.ts';
import { bytesOf, entriesOf } from '../../snapshots/world.ts';
import { codeOf } from '../../support/errors.ts';
import { seedsTo } from '../../support/scale.ts';
import { FORKING, JOIN, NETWORK, until, untilWhole, withRings } from '../../support/world.ts';

const ROW = v.object({ id: v.string(), room: v.string() });

const bookingsOf = (ring: Tabring) =>
  collection(ring, 'bookings', { row: ROW, unique: { room: ['room'] } });

describe('the round trips of a collection', () => {
  for (const place of PLACES) {
    it(`are one for each write at the ${place}`, () =>
      inPlace(place, async ({ sim, ring, other, settle, tripsOf }) => {
        await bookingsOf(other).insert({ id: 'first', room: 'first' });
        const bookings = bookingsOf(ring);
        const { book } = actions(ring, 'bookings', {
          book: (tx, id: string) => bookings.in(tx).insert({ id, room: id }),
        });
        await book('warm').committed;
        await sim.sleep(5_000); // The collection has looked for the rows of merged networks.
        await bookings.ready();
        await settle();
        const writes: Record<string, () => Promise<unknown>> = {
          insert: () => bookings.insert({ id: 'a', room: 'hall' }),
          update: () => bookings.update('a', { room: 'attic' }),
          action: () => book('b').committed,
          'second action': () => book('c').committed,
          query: () =>
            ring.transaction(async tx => {
              const found = await bookings.in(tx).where({ room: 'attic' }).first();
              await bookings.in(tx).delete(found!.id);
            }),
        };
        for (const [name, write] of Object.entries(writes)) {
          expect(await tripsOf(write), name).to.equal(1);
        }
        const rows = await bookingsOf(other).where({}).all();
        expect(rows.map(({ id }) => id)).to.deep.equal(['b', 'c', 'first', 'warm']);
      }));
  }

  it('are one for a row in a run that the tab has not used yet', () =>
    inPlace('standby', async ({ sim, ring, other, settle, tripsOf }) => {
      const ids = Array.from({ length: 1_000 }, (_, i) => String(1_000 + i));
      await bookingsOf(other).insertAll(ids.map(id => ({ id, room: id })));
      const bookings = bookingsOf(ring);
      await bookings.update('1000', { room: '1000a' });
      await sim.sleep(5_000);
      await settle();
      expect(await tripsOf(() => bookings.update('1999', { room: '1999a' }))).to.equal(1);
    }));
});

describe('tabs that write rows without a pause', () => {
  /** Starts two writers in each tab. The returned function stops them, and counts their commits. */
  function keepWriting(sim: Simulation, rings: readonly Tabring[]): () => Promise<number> {
    const state = { count: 0, isOver: false };
    const writers = [...rings, ...rings].map(async (ring, writer) => {
      await sim.sleep(writer * 7); // Their commits overlap, so that some lock is always held.
      const bookings = bookingsOf(ring);
      const id = `writer ${writer}`;
      for (let turn = 0; !state.isOver; turn++, state.count++) {
        await bookings.put({ id, room: `${id} ${turn % 2}` });
      }
    });
    return async () => {
      state.isOver = true;
      await Promise.all(writers);
      return state.count;
    };
  }

  for (const seed of seedsTo(6)) {
    it(`do not starve a merge, and respect its rows at once, seed ${seed}`, () => {
      const sim = new Simulation({
        seed,
        slotCount: 4,
        network: NETWORK,
        hasManyFounders: true,
        hasCodec: false,
      });
      const story = async (): Promise<void> => {
        const first = await sim.join(FORKING);
        await bookingsOf(first).ready();
        sim.close(first);
        const younger = await sim.join(FORKING);
        await bookingsOf(younger).insert({ id: 'merged', room: 'attic' });
        const apart = younger.lineage.id;
        sim.close(younger);
        const rings = [await sim.reload(first)];
        while (rings.length < 4) rings.push(await sim.join(JOIN));
        for (const ring of rings) await bookingsOf(ring).put({ id: ring.id, room: ring.id });
        sim.partition([rings.map(({ id }) => id)]);
        await sim.reload(younger);
        await sim.sleep(20_000);
        const [reads, writes] = [new Set<string>(), new Set<string>()];
        let hasBegun = false;
        sim.onSend.push((_, message) => {
          const inner = 'payload' in message ? message.payload : message;
          hasBegun ||= inner.type.startsWith('lineage.');
          if (inner.type !== 'transaction.prepare') return;
          const note = inner.plan.items.find(({ key }) => key.endsWith('/merged'));
          if (note) (note.op === 'read' ? reads : writes).add(JSON.stringify(inner.id));
        });
        sim.heal();
        await until(sim, () => hasBegun, { everyMs: 10 });
        const stop = keepWriting(sim, rings);
        await until(sim, () => writes.size > 0, { everyMs: 10 });
        expect(reads.size, 'commits that have locked the note').to.be.above(20);
        await until(sim, () => writes.size > 1 || rings[0]!.lineage.hasMerged(apart));
        expect(writes.size, 'attempts to write the note').to.equal(1);
        const taken = () => bookingsOf(rings[1]!).insert({ id: 'late', room: 'attic' });
        expect(await codeOf(taken)).to.equal('duplicate');
        await stop();
      };
      return sim.drive(story, { withinMs: 600_000 });
    });
  }

  it('do not starve a backup', () =>
    withRings({ count: 4, network: NETWORK }, async (rings, sim) => {
      await untilWhole(sim);
      const stop = keepWriting(sim, rings);
      await sim.sleep(2_000);
      const entries = await entriesOf(await bytesOf(backUp(rings[0])));
      expect(await stop()).to.be.above(100);
      expect(JSON.stringify(entries)).to.include('writer 7');
    }));
});
