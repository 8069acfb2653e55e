import assert from 'node:assert/strict';
import type { Tabring, Transaction, TransactionOptions } from '../../../src/index.ts';
import { codeOf } from '../../../src/kit/errors.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { JOIN, SPREAD, withRings, type RingsOptions } from '../../support/world.ts';

/*
 * Goal: no transaction starves, and a turn delays the others for a bounded time.
 * Method: rivals that never pause, at round trips of 100 ms. All times are virtual.
 */

const TRIP_MS = 100;
const FAR = { network: { latency: { type: 'uniform', minMs: 45, maxMs: 55 } } } as const;

async function increment(tx: Transaction, key = 'count'): Promise<number> {
  const count = ((await tx.get<number>(key)) ?? 0) + 1;
  tx.put(key, count);
  return count;
}

const add = (ring: Tabring, options?: TransactionOptions): Promise<number> =>
  ring.transaction(tx => increment(tx), options);

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const ascending = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b);

async function timed(sim: Simulation, work: Promise<unknown>): Promise<number> {
  const startMs = sim.nowMs;
  await work;
  return sim.nowMs - startMs;
}

/** Repeats each rival without a pause while `work` runs. A rival that fails, fails the test. */
async function beside<T>(
  sim: Simulation,
  rivals: readonly (() => Promise<unknown>)[],
  work: () => Promise<T>,
): Promise<T> {
  const state = { isOver: false };
  const loops = rivals.map(async rival => {
    while (!state.isOver) await rival();
  });
  const result = sim
    .sleep(1_000)
    .then(work)
    .finally(() => (state.isOver = true));
  return (await Promise.all([result, ...loops]))[0];
}

/** Makes a transaction conflict once. Resolves in its turn on `count`, which lasts until `then` has ended. */
function takeTurn(ring: Tabring, other: Tabring, then: () => Promise<unknown>) {
  return new Promise<{ readonly ended: Promise<unknown> }>((resolve, reject) => {
    const ended = ring.transaction(async tx => {
      await increment(tx);
      if (tx.attempt!.conflictCount === 0) await other.put('count', 0, { outside: true });
      if (tx.attempt!.conflictCount !== 1) return;
      resolve({ ended });
      await then();
    });
    ended.catch(reject);
  });
}

for (const [placement, join] of Object.entries({ compact: JOIN, spread: SPREAD })) {
  describe(`turns in ${placement} placement`, () => {
    const of = (count: number): RingsOptions => ({ count, join, ...FAR, settleMs: 15_000 });

    const CALLS: Record<string, (ring: Tabring) => Promise<unknown>> = {
      'an increment': add,
      'a put': ring => ring.put('count', 0),
      'a blind write in a transaction': ring => ring.transaction(tx => tx.put('count', 0)),
      'a read of two keys': ring => ring.transaction(tx => tx.getAll(['count', 'other'])),
    };
    it('serve each kind of call beside two busy writers', () =>
      withRings(of(6), async (rings, sim) => {
        const rivals = [rings[0], rings[1]].map(ring => () => add(ring));
        await beside(sim, rivals, async () => {
          for (const [name, call] of Object.entries(CALLS)) {
            for (const ring of [rings[2], rings[5]!]) {
              const tookMs = await timed(sim, call(ring));
              assert.ok(tookMs < 15 * TRIP_MS, `${name} took ${tookMs} ms`);
            }
          }
        });
      }));

    it('let a transaction of three seconds commit beside short writers of its keys', () =>
      withRings(of(5), async ([first, second, third, fourth], sim) => {
        let runCount = 0;
        const rivals = [
          () => add(second),
          () => third.put('rate', sim.nowMs),
          () => fourth.partition('log').put(`${sim.nowMs}`, 1),
          () => fourth.set('names').add(sim.nowMs),
        ];
        await beside(sim, rivals, () =>
          first.transaction(async tx => {
            runCount += 1;
            const log = tx.partition('log').range({ limit: 1_000 });
            await Promise.all([increment(tx), tx.get('rate'), log, tx.set('names').values()]);
            await sim.sleep(3_000);
          }),
        );
        assert.equal(runCount, 2);
      }));
  });
}

describe('turns', () => {
  it('serve thirty browsers that increment one key at once, in two round trips each', () =>
    withRings({ count: 30, ...FAR, settleMs: 20_000 }, async (rings, sim) => {
      const endsMs: number[] = [];
      const all = Promise.all(rings.map(ring => add(ring).finally(() => endsMs.push(sim.nowMs))));
      // Up to ten of the last commits take longer, so the total is 67 to 77 round trips, depending on the seed.
      assert.ok((await timed(sim, all)) < 30 * 2.75 * TRIP_MS);
      const gapsMs = ascending(times(29, i => endsMs[i + 1]! - endsMs[i]!));
      assert.ok(gapsMs[14]! < 2.25 * TRIP_MS, `the median is ${gapsMs[14]} ms`);
      assert.deepEqual(
        ascending(await all),
        times(30, i => i + 1),
      );
    }));

  it('let puts wait in a moving queue beyond the default timeout, and keep their order', () =>
    withRings({ count: 6, ...FAR }, async ([ring, ...others], sim) => {
      const slow = async (tx: Transaction) =>
        void (await Promise.all([increment(tx), sim.sleep(3_000)]));
      const rivals = Promise.all(others.map(other => other.transaction(slow)));
      await sim.sleep(3_500);
      const first = timed(sim, ring.put('count', 100));
      await sim.sleep(1_000);
      const [tookMs] = await Promise.all([first, ring.put('count', 200), rivals]);
      assert.ok(tookMs > 11_000, `${tookMs} ms`);
      assert.equal(await ring.get('count'), 200);
    }));

  it('do not count the wait in a moving queue against the default timeout, but against an explicit one', () =>
    withRings({ count: 4, ...FAR }, async (rings, sim) => {
      // Two written keys rule out a chain.
      const both = (tx: Transaction) => Promise.all([increment(tx), increment(tx, 'other')]);
      const patient = Promise.all(times(80, i => rings[i % 4]!.transaction(both)));
      await sim.sleep(500);
      const hasty = rings[0].transaction(both, { timeoutMs: 3_000 });
      const refused = assert.rejects(hasty, { code: 'conflict', message: /had the turn/ });
      const [hastyMs, patientMs] = await Promise.all([timed(sim, refused), timed(sim, patient)]);
      assert.ok(hastyMs <= 3_000 && patientMs > 12_000, `${hastyMs} and ${patientMs} ms`);
      assert.equal(await rings[1].get('count'), 80);
    }));

  // A simulated core has no clock of its own, so `setClockOffset` would not reach its tickets.
  const withSkew: RingsOptions['coreOf'] = ({ number }, environment) => {
    Object.assign(environment, { wallMs: () => EPOCH_MS + number * 3_600_000 + environment.now() });
    return null;
  };

  it('give each tab at least half of the calls of any other, although clocks are hours apart', () =>
    withRings({ count: 4, ...FAR, coreOf: withSkew }, async (rings, sim) => {
      const counts = rings.map(() => 0);
      const rivals = rings.map((ring, i) => () => add(ring).then(() => counts[i]!++));
      await beside(sim, rivals, () => sim.sleep(10_000));
      // A tab whose clock is behind may overtake each waiting turn once.
      assert.ok(Math.max(...counts) <= 2 * Math.min(...counts), counts.join());
    }));

  it('delay only the writers of their keys, and only until the transaction ends', () =>
    withRings({ count: 4, ...FAR }, async ([holder, writer], sim) => {
      const { ended } = await takeTurn(holder, writer, () => sim.sleep(800));
      const calls = [writer.put('other', 1), writer.get('count'), add(writer)];
      const [otherMs, readMs, addMs] = await Promise.all(calls.map(call => timed(sim, call)));
      await ended;
      assert.ok(Math.max(otherMs!, readMs!) < 1.5 * TRIP_MS);
      assert.ok(addMs! > 800 && addMs! < 800 + 4 * TRIP_MS, `${addMs} ms`);
      assert.equal(await writer.get('count'), 2);
    }));

  it('yield to a transaction that their own function awaits', () =>
    withRings({ count: 4, ...FAR }, async ([holder, writer], sim) => {
      let innerMs = Infinity;
      const { ended } = await takeTurn(holder, writer, async () => {
        const startMs = sim.nowMs;
        await add(holder, { outside: true });
        innerMs = sim.nowMs - startMs;
      });
      await ended;
      assert.ok(innerMs < 4 * TRIP_MS, `${innerMs} ms`);
      assert.equal(await writer.get('count'), 2);
    }));

  const STOPS: Record<string, (sim: Simulation, ring: Tabring) => void> = {
    freezes: (sim, ring) => sim.pause(ring, 8_000),
    crashes: (sim, ring) => sim.crash(ring),
  };
  for (const [how, stop] of Object.entries(STOPS)) {
    it(`end a second after their tab ${how}`, () =>
      withRings({ count: 7, ...FAR }, async (rings, sim) => {
        await takeTurn(rings[6]!, rings[0], () => sim.sleep(9_000));
        stop(sim, rings[6]!);
        assert.ok((await timed(sim, add(rings[0]))) < 1_000 + 4 * TRIP_MS);
      }));
  }

  it('end after five seconds if the function hangs', () =>
    withRings({ count: 4, ...FAR }, async ([holder, writer], sim) => {
      let hangsMs = Infinity;
      const hanging = holder.transaction(
        async tx => {
          await increment(tx);
          if (tx.attempt!.conflictCount === 1) hangsMs = sim.nowMs;
          await sim.sleep(tx.attempt!.conflictCount === 0 ? 8_000 : 60_000);
        },
        { timeoutMs: 20_000 },
      );
      await sim.sleep(500);
      await add(writer);
      await sim.sleep(8_500);
      await add(writer);
      const heldMs = sim.nowMs - hangsMs;
      assert.ok(heldMs > 5_000 && heldMs < 5_000 + 4 * TRIP_MS, `${heldMs} ms`);
      await assert.rejects(hanging, { code: 'timeout' });
    }));

  it('serve all waiting transactions when an owner leaves', () =>
    withRings({ count: 8, ...FAR, settleMs: 15_000 }, async (rings, sim) => {
      const all = Promise.all(rings.slice(2).map(ring => add(ring)));
      await sim.sleep(350);
      sim.close(rings[1]);
      assert.deepEqual(ascending(await all), [1, 2, 3, 4, 5, 6]);
    }));
});

describe('turns beside release 0.9.0', () => {
  const coreOf = olderCores('20463286', host => host.profile.role === 'guest');
  const SUM = async (tx: Transaction): Promise<void> =>
    tx.put('sum', (await tx.partition('rows').range()).entries.length);

  it('let callers of that release commit beside busy new callers, on keys and on ranges', () =>
    withRings({ count: 4, ...FAR, coreOf }, async ([first, second, third], sim) => {
      const older = await sim.join({ ...JOIN, role: 'guest' });
      const fill = () => third.partition('rows').put(`${sim.nowMs % 7}`, sim.nowMs);
      for (const rings of [[first], [first, second, third]]) {
        await beside(sim, [fill, ...rings.map(ring => () => add(ring))], async () => {
          for (const call of [
            () => add(older),
            () => older.put('count', 0),
            () => older.transaction(SUM),
          ]) {
            assert.ok((await timed(sim, call())) < 40 * TRIP_MS, String(call));
          }
        });
      }
    }));

  it('let a long new transaction commit beside busy callers of that release', () =>
    withRings({ count: 4, ...FAR, coreOf }, async ([ring], sim) => {
      const older = await sim.join({ ...JOIN, role: 'guest' });
      await beside(sim, [() => add(older)], () =>
        ring.transaction(tx => increment(tx).then(() => sim.sleep(3_000))),
      );
    }));

  it('are granted by owners of that release', () =>
    withRings(
      { count: 5, ...FAR, coreOf: olderCores('20463286', host => host.profile.role !== 'guest') },
      async (_, sim) => {
        const ring = await sim.join({ ...JOIN, role: 'guest' });
        await sim.sleep(5_000);
        const all = Promise.all([add(ring), add(ring)]);
        assert.ok((await timed(sim, all)) < 14 * TRIP_MS);
        assert.deepEqual(ascending(await all), [1, 2]);
      },
    ));
});

describe('a chain of transactions on one key', () => {
  const OPTIONS = { count: 4, ...FAR };

  it('commits a hundred increments of one tab in a few round trips, each as a version', () =>
    withRings(OPTIONS, async ([ring, other], sim) => {
      const seen: unknown[] = [];
      other.observe('count', value => seen.push(value));
      await sim.sleep(1_000);
      const all = Promise.all(times(100, () => add(ring)));
      assert.ok((await timed(sim, all)) < 8 * TRIP_MS);
      await sim.sleep(1_000);
      assert.deepEqual(
        ascending(await all),
        times(100, i => i + 1),
      );
      assert.deepEqual(
        seen.filter(Boolean),
        times(100, i => i + 1),
      );
    }));

  it('gives each function its own result or error, and sells no ticket twice', () =>
    withRings(OPTIONS, async (rings, sim) => {
      const buy = async (tx: Transaction): Promise<number> => {
        const [limit, number] = await Promise.all([tx.get<number>('limit'), increment(tx)]);
        if (number > limit!) throw new Error('sold out');
        return number;
      };
      await rings[0].put('limit', 10);
      await sim.sleep(1_000);
      const all = Promise.allSettled(times(200, i => rings[i % 2]!.transaction(buy)));
      assert.ok((await timed(sim, all)) < 15 * TRIP_MS);
      const results = await all;
      const sold = results.flatMap(one => (one.status === 'fulfilled' ? one.value : []));
      const errors = results.flatMap(one => (one.status === 'rejected' ? String(one.reason) : []));
      assert.deepEqual(
        ascending(sold),
        times(10, i => i + 1),
      );
      assert.deepEqual(new Set(errors), new Set(['Error: sold out']));
      assert.equal(await rings[2].get('count'), 10);
    }));

  it('is not committed if another key that one function has read changes', () =>
    withRings(OPTIONS, async ([ring, other], sim) => {
      await ring.put('step', 1);
      await sim.sleep(500);
      const step = async (tx: Transaction): Promise<number> => {
        const count = (await tx.get<number>('count')) ?? 0;
        const size = tx.attempt!.conflictCount > 0 ? (await tx.get<number>('step'))! : 1;
        if (tx.attempt!.conflictCount === 1) await other.put('step', 100, { outside: true });
        tx.put('count', count + size);
        return size;
      };
      const [, , size] = await Promise.all([add(ring), add(ring), ring.transaction(step)]);
      assert.deepEqual([size, await other.get('count')], [100, 102]);
    }));

  it('leaves out a function that writes another key, or hangs', () =>
    withRings(OPTIONS, async ([ring], sim) => {
      const later = (more: (tx: Transaction) => unknown) =>
        ring.transaction(async tx => {
          await increment(tx);
          if (tx.attempt!.conflictCount > 0) await more(tx);
        });
      const first = [add(ring), add(ring), later(tx => tx.put('other', 1)), add(ring)];
      const slow = later(() => sim.sleep(2_000));
      assert.ok((await timed(sim, Promise.all(first))) < 2_000);
      await slow;
      assert.deepEqual([await ring.get('count'), await ring.get('other')], [5, 1]);
    }));

  it('honours the signal and timeout of each call, and reports a conflict only for an unwritten call', () =>
    withRings(OPTIONS, async ([ring, other, third], sim) => {
      const codes = new Set<unknown>();
      for (let endMs = 500; endMs <= 900; endMs += 50) {
        await takeTurn(other, third, () => sim.sleep(500));
        const controller = new AbortController();
        sim.after(endMs, () => controller.abort());
        const ends = [{ timeoutMs: endMs }, { signal: controller.signal }].map(
          options => () => add(ring, options).then(() => 'ok', codeOf),
        );
        const [, , timedOut, aborted] = await Promise.all([
          add(ring),
          add(ring),
          ...ends.map(end => end()),
          add(ring),
        ]);
        const extra = (await ring.get<number>('count'))! - 4;
        const countOf = (...wanted: unknown[]) =>
          [timedOut, aborted].filter(one => wanted.includes(one)).length;
        assert.ok(extra >= countOf('ok') && extra <= countOf('ok', 'outcome-unknown', 'aborted'));
        codes.add(timedOut).add(aborted);
      }
      for (const code of ['ok', 'aborted', 'conflict']) assert.ok(codes.has(code), code);
    }));
});

describe('the error of a call that runs out of time', () => {
  const readMany = (ring: Tabring, timeoutMs: number) =>
    ring.transaction(
      async tx => {
        for (let i = 0; i < 100; i++) await tx.get(`key ${i}`);
      },
      { timeoutMs },
    );

  for (const [placement, join] of Object.entries({ compact: JOIN, spread: SPREAD })) {
    it(`is timeout in a healthy network with ${placement} placement`, () =>
      withRings({ count: 12, join, slotCount: 16, ...FAR }, async (_, sim) => {
        const guest = await sim.join({ ...join, role: 'guest' });
        await sim.sleep(2_000);
        for (const timeoutMs of [1_010, 1_520, 2_030]) {
          await assert.rejects(readMany(guest, timeoutMs), { code: 'timeout' });
        }
        await assert.rejects(guest.get('key', { timeoutMs: 20 }), { code: 'timeout' });
      }));
  }

  it('is no-majority when the owners are gone, however short the timeout', () =>
    withRings({ count: 4, ...FAR }, async ([first, second, , ring], sim) => {
      for (const owner of [first, second]) sim.crash(owner);
      await assert.rejects(ring.get('key', { timeoutMs: 600 }), { code: 'no-majority' });
      await sim.sleep(5_000);
      await assert.rejects(readMany(ring, 50), { code: 'no-majority' });
      await assert.rejects(add(ring), { code: 'no-majority' });
    }));
});
