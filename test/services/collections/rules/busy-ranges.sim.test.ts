import { expect } from 'chai';
import { runBusyRange } from '../../../../bench/busy-range.ts';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';
import { seedsTo } from '../../../support/scale.ts';
import { withRings } from '../../../support/world.ts';
import { booking, bookingsOf } from './bookings.ts';

const BUSY = { writesPerSecond: 100, delayMs: [1, 20] } as const;

/** Makes a transaction conflict once. Resolves in its turn, when it has read the hall. */
function hold(ring: Tabring, other: Tabring, then: (tx: Transaction) => Promise<unknown>) {
  const rows = bookingsOf(ring);
  return new Promise<{ readonly ended: Promise<unknown> }>((resolve, reject) => {
    const ended = ring.transaction(async tx => {
      await Promise.all([rows.in(tx).where({ room: 'hall' }).all(), tx.get(ring.id)]);
      const count = tx.attempt!.conflictCount;
      if (count === 0) return other.put(ring.id, count, { outside: true });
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

/** Times are virtual ones. Outside a turn, a write takes less than 200 ms. */
describe('turns on the range of a query', () => {
  it('let two queries commit under 100 writes a second into their range', async () => {
    const seeds = seedsTo(10);
    let withTurnCount = 0;
    for (const seed of seeds) {
      const { reads } = await runBusyRange({ ...BUSY, seed, readerCount: 2 });
      for (const { isCommitted, attempts } of reads) {
        expect(isCommitted, `seed ${seed}`).to.equal(true);
        expect(attempts, `seed ${seed}`).to.be.within(1, 3);
      }
      if (reads.some(({ attempts }) => attempts > 1)) withTurnCount += 1;
    }

    // Both queries can win their first attempt, when the writes wait for each other just then.
    expect(withTurnCount, 'runs with a turn').to.be.above(seeds.length / 2);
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

  it('let a crowd book one range without an overlap', () =>
    withRings({ count: 4 }, async rings => {
      const book = (ring: Tabring, id: string) => {
        const rows = bookingsOf(ring);
        return ring.transaction(async tx => {
          const from = await rows.in(tx).where({ room: 'hall' }).count();
          await rows.in(tx).insert(booking(id, from));
        });
      };
      await Promise.all(rings.flatMap(ring => ['a', 'b', 'c'].map(id => book(ring, ring.id + id))));
      const all = await bookingsOf(rings[0]).where({ room: 'hall' }).all();
      expect(all.map(({ from }) => from)).to.eql([...Array(12).keys()]);
    }));
});
