import * as v from 'valibot';
import type { Tabring } from '../src/index.ts';
import { codeOf } from '../src/kit/errors.ts';
import { collection, type StoreTransaction } from '../src/services/collections/index.ts';
import { Simulation } from '../src/simulation/index.ts';

const ROW = v.object({ id: v.number(), room: v.string(), count: v.number() });
const ROW_COUNT = 100;
const TAB_COUNT = 5;
const WARM_UP_MS = 500;

export interface BusyRangeOptions {
  readonly seed: number;
  readonly writesPerSecond: number;
  /** The delay of a message in one direction. */
  readonly delayMs: readonly [min: number, max: number];
  /** Tabs that run the query at the same time. Default 1. */
  readonly readerCount?: number;
}

export interface BusyRangeResult {
  readonly reads: readonly { isCommitted: boolean; tookMs: number; attempts: number }[];
  /** How long each write took. */
  readonly writesMs: readonly number[];
}

const open = (ring: Tabring) => collection(ring, 'rows', { row: ROW, indexes: { room: ['room'] } });

/** Simulated tabs keep changing the rows of a range, while a transaction reads all of them and stores their sum. */
export function runBusyRange(options: BusyRangeOptions): Promise<BusyRangeResult> {
  const { seed, writesPerSecond, delayMs, readerCount = 1 } = options;
  const latency = { type: 'uniform', minMs: delayMs[0], maxMs: delayMs[1] } as const;
  const sim = new Simulation({ seed, slotCount: 4, hasCodec: false, network: { latency } });
  const random = sim.random.fork();

  async function read(ring: Tabring): Promise<BusyRangeResult['reads'][number]> {
    const [rows, startMs] = [open(ring), sim.nowMs];
    let attempts = 0;
    const work = async (tx: StoreTransaction): Promise<void> => {
      attempts += 1;
      const all = await rows.in(tx).where({ room: 'hall' }).all();
      tx.partition('sums').put(
        ring.id,
        all.reduce((sum, { count }) => sum + count, 0),
      );
    };
    const isCommitted = await ring.transaction(work).then(
      () => true,
      (error: unknown) =>
        ['conflict', 'timeout'].includes(String(codeOf(error))) ? false : Promise.reject(error),
    );
    return { isCommitted, tookMs: sim.nowMs - startMs, attempts };
  }

  return sim.drive(async () => {
    const rings: Tabring[] = [];
    while (rings.length < TAB_COUNT) rings.push(await sim.join({ network: 'n', role: 'member' }));
    await sim.sleep(5_000);
    const writers = rings.slice(readerCount).map(open);
    const rows = Array.from({ length: ROW_COUNT }, (_, id) => ({ id, room: 'hall', count: 0 }));
    await random.pick(writers).insertAll(rows);
    const reading = sim
      .sleep(WARM_UP_MS)
      .then(() => Promise.all(rings.slice(0, readerCount).map(read)));
    const state = { isOver: false };
    const end = (): boolean => (state.isOver = true);
    reading.then(end, end);
    const writes: Promise<number>[] = [];
    for (let count = 1; !state.isOver; count++) {
      const startMs = sim.nowMs;
      const write = random.pick(writers).update(count % ROW_COUNT, { count });
      writes.push(write.then(() => sim.nowMs - startMs));
      await sim.sleep((2_000 * random.next()) / writesPerSecond);
    }
    return { reads: await reading, writesMs: await Promise.all(writes) };
  });
}
