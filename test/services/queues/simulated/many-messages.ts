import assert from 'node:assert/strict';
import { queue } from '../../../../src/services/queues/index.ts';
import { partitionOf } from '../../../../src/services/queues/rows.ts';
import { drained, range, withTabs } from '../world.ts';

const SENDER_COUNT = 2;
const BURST_COUNT = 500;
/** Spreads the run over virtual time, so that the ring gets to forget its deletions. */
const PAUSE_MS = 400;
const SAMPLE_COUNT = 10;

/** What the tabs hold after a part of the messages. */
export type Sample = {
  readonly done: number;
  /** Items in all replicas, including deletions that are still remembered. */
  readonly items: number;
  readonly laneBytes: number;
};

/** Sends messages of 100 bytes through one lane, and checks that each arrives once and in order. */
export async function runManyMessages(
  count: number,
  onSample: (sample: Sample) => void,
): Promise<void> {
  await withTabs(3, async (rings, sim) => {
    const jobs = queue<[number, string]>(rings[2], 'jobs');
    const next = new Map<string, number>();
    const text = 'x'.repeat(92);
    let done = 0;
    const sample = async (): Promise<void> => {
      const slots = rings.flatMap(ring => ring.metrics().slots);
      const counted = { done, items: slots.reduce((sum, { items }) => sum + items, 0) };
      const { bytes } = await rings[0].partition(partitionOf('jobs', 0)).size();
      onSample({ ...counted, laneBytes: bytes });
    };
    const samples: Promise<void>[] = [];
    jobs.work(
      ({ key, body: [number] }) => {
        assert.equal(number, next.get(key) ?? 0);
        next.set(key, number + 1);
        if (++done % (count / SAMPLE_COUNT) === 0) samples.push(sample());
      },
      { onFailure: error => rings[2].environment.reportError(error) },
    );
    const send = async (sender: number): Promise<void> => {
      const own = queue<[number, string]>(rings[sender]!, 'jobs');
      for (let first = 0; first < count / SENDER_COUNT; first += BURST_COUNT) {
        const options = { key: `sender ${sender}` };
        await Promise.all(range(BURST_COUNT).map(i => own.send([first + i, text], options)));
        await sim.sleep(PAUSE_MS);
      }
    };
    await Promise.all(range(SENDER_COUNT).map(send));
    assert.deepEqual([(await drained(sim, jobs)).done, done], [count, count]);
    await Promise.all(samples);
  });
}
