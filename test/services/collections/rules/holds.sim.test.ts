import { expect } from 'chai';
import { runBusyRange } from '../../../../bench/busy-range.ts';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { long, seedsTo } from '../../../support/scale.ts';
import { withRings } from '../../../support/world.ts';
import { booking, bookingsOf } from './bookings.ts';

const BUSY = { writesPerSecond: 100, delayMs: [1, 20] } as const;

/** Makes a transaction conflict three times. Resolves in its fourth attempt, when it has read the hall and holds it. */
function hold(ring: Tabring, other: Tabring, then: (tx: Transaction) => Promise<unknown>) {
  const rows = bookingsOf(ring);
  return new Promise<{ readonly ended: Promise<unknown> }>((resolve, reject) => {
    const ended = ring.transaction(async tx => {
      await Promise.all([rows.in(tx).where({ room: 'hall' }).all(), tx.get(ring.id)]);
      const count = tx.attempt!.conflictCount;
      if (count < 3) return other.put(ring.id, count);
      resolve({ ended });
      await then(tx);
    });
    ended.catch(reject);
  });
}

async function timed(sim: Simulation, work: Promise<unknown>): Promise<number> {
  const startMs = sim.nowMs;
  await work;
  return sim.nowMs - startMs;
}

/** Times are virtual ones. Without a hold, a write takes less than 200 ms. */
describe('holds', () => {
  for (const seed of seedsTo(10)) {
    it(`let two queries commit under 100 writes a second into their range (seed ${seed})`, async () => {
      const { reads } = await runBusyRange({ ...BUSY, seed, readerCount: 2 });
      for (const { isCommitted, attempts } of reads) {
        expect(isCommitted).to.equal(true);
        expect(attempts).to.be.within(1, 5);
      }
      expect(Math.max(...reads.map(({ attempts }) => attempts)), 'with a hold').to.be.above(3);
    });
  }

  long(it)('are needed for that (control)', async () => {
    const { reads } = await runBusyRange({ ...BUSY, seed: 1, hasHolds: false });
    expect(reads[0]!.attempts).to.be.above(5);
  });

  it('delay only writes into their range, and only until the transaction ends', () =>
    withRings({ count: 3 }, async ([holder, writer], sim) => {
      const rows = bookingsOf(writer);
      await rows.insert(booking('a', 1));
      const { ended } = await hold(holder, writer, () => sim.sleep(400));
      const writes = [
        rows.insert({ ...booking('b', 1), room: 'attic' }),
        rows.update('a', { room: 'attic' }),
        rows.insertAll([booking('c', 2), booking('d', 3)]),
        bookingsOf(holder).insert(booking('e', 4)),
      ];
      const [beside, ...inside] = await Promise.all(writes.map(write => timed(sim, write)));
      await ended;
      expect(beside).to.be.below(400);
      for (const tookMs of inside) expect(tookMs).to.be.within(400, 900);
    }));

  it('end after a second when the holder has crashed', () =>
    withRings({ count: 3 }, async ([first, writer], sim) => {
      const holder = await sim.join({ network: first.network, role: 'guest' });
      const rows = bookingsOf(writer);
      await hold(holder, writer, () => new Promise(() => {}));
      sim.crash(holder);
      expect(await timed(sim, rows.insert(booking('a', 1)))).to.be.within(700, 1_400);
      expect(await timed(sim, rows.insert(booking('b', 2)))).to.be.below(400);
    }));

  it('do not make two holders wait for each other', () =>
    withRings({ count: 3 }, async ([ann, bob, other], sim) => {
      await bookingsOf(other).ready();
      let start = (): void => {};
      const started = new Promise<void>(resolve => (start = resolve));
      const waitsMs: number[] = [];
      const book = (ring: Tabring) => {
        const rows = bookingsOf(ring);
        return hold(ring, other, async tx => {
          await started;
          const from = await rows.in(tx).where({ room: 'hall' }).count();
          waitsMs.push(await timed(sim, rows.in(tx).insert(booking(ring.id, from))));
        });
      };
      const holders = await Promise.all([book(ann), book(bob)]);
      start();
      await Promise.all(holders.map(({ ended }) => ended));
      expect(Math.max(...waitsMs)).to.be.below(200);
      const all = await bookingsOf(other).where({ room: 'hall' }).all();
      expect(all.map(({ from }) => from)).to.eql([0, 1]);
    }));

  it('ignore malformed announcements', () =>
    withRings({ count: 2 }, async ([ring, other]) => {
      const rows = bookingsOf(ring);
      bookingsOf(other);
      for (const question of [null, { id: 1 }, { id: 'a', range: { map: 'm', from: 1 } }]) {
        expect((await other.ask(question, { handler: 'tabring/holds/1' })).answered).to.equal(2);
      }
      await rows.insert(booking('a', 1));
    }));
});
