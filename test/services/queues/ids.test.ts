import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { queue, topic } from '../../../src/services/queues/index.ts';
import { partitionOf, UNLISTED_KEY } from '../../../src/services/queues/rows.ts';
import { long } from '../../support/scale.ts';
import { consuming, drained, ignore, range, skipTime, until, withTabs } from './world.ts';

const HOUR_MS = 3_600_000;

/** The results of sending a message with this id, by `send` and in a transaction. */
async function resend(ring: Tabring, id: string): Promise<string[]> {
  const jobs = queue(ring, 'jobs');
  return [await jobs.send(1, { id }), await ring.transaction(tx => jobs.in(tx).send(1, { id }))];
}

describe('the id of a message', () => {
  const DUPLICATES = ['duplicate', 'duplicate'];

  it('is in use while the message waits: without a consumer, delayed, and behind a failure', () =>
    withTabs(2, async ([a, b], sim) => {
      const jobs = queue(a, 'jobs', { retryDelayMs: HOUR_MS });
      await Promise.all([
        jobs.send('good', { id: 'done' }),
        jobs.send('good', { id: 'delayed', delayMs: HOUR_MS }),
        jobs.send('good', { id: 'expired', expiresMs: 1_000 }),
        jobs.send('bad', { id: 'failed' }),
      ]);
      await skipTime(sim, [a, b], 660_000);
      for (const id of ['done', 'delayed']) expect(await resend(b, id)).to.eql(DUPLICATES);
      expect(await resend(b, 'expired')).to.eql(['stored', 'duplicate']);

      jobs.work(({ body, attempt }) => body === 'bad' && attempt === 1 && Promise.reject(body));
      await until(sim, async () => (await jobs.stats()).waiting === 2);
      await sim.sleep(1_000);
      for (const id of ['delayed', 'failed']) expect(await resend(b, id)).to.eql(DUPLICATES);
      expect(await resend(b, 'done')).to.eql(['stored', 'duplicate']);

      await skipTime(sim, [a, b], 2 * HOUR_MS);
      await drained(sim, jobs);
      for (const id of ['delayed', 'failed']) expect((await resend(b, id))[0]).to.equal('stored');
    }));

  it('is in use in the subscriptions in which the message waits', () =>
    withTabs(2, async ([a, b], sim) => {
      const alerts = topic(a, 'alerts');
      const [quick] = [await alerts.subscribe('quick'), await alerts.subscribe('slow')];
      await consuming(sim, quick.work(ignore));
      await alerts.publish('fire', 1, { id: 'x' });
      await skipTime(sim, [a, b], 660_000);
      const result = await topic(b, 'alerts').publish('fire', 1, { id: 'x' });
      expect(result).to.deep.include({ stored: ['quick'], duplicate: ['slow'] });
    }));

  it('is in use although its row is gone, as a consumer of an earlier release leaves it', () =>
    withTabs(1, async ([ring], sim) => {
      const [jobs, lane] = [queue(ring, 'jobs'), ring.partition(partitionOf('jobs', 0))];
      await jobs.send(1, { id: 'x', delayMs: 5_000 });
      await jobs.send(2, { delayMs: HOUR_MS });
      await lane.delete('id/x');
      jobs.work(ignore);
      await until(sim, () => lane.get(UNLISTED_KEY));
      expect(await resend(ring, 'x')).to.eql(DUPLICATES);
      await sim.sleep(61_000);
      expect(await lane.get(UNLISTED_KEY), 'senders still search the lane').to.equal(undefined);
      expect(await resend(ring, 'x')).to.eql(['stored', 'duplicate']);
    }));

  long(it)('is in use for more waiting messages than a partition has rows', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      const consumer = await consuming(sim, jobs.work(ignore));
      for (const start of range(11)) {
        const ids = range(1_000).map(i => `#${1_000 * start + i}`);
        await Promise.all(ids.map(id => jobs.send(1, { id, delayMs: HOUR_MS })));
        await sim.sleep(1_000);
      }
      expect(await resend(ring, '#0')).to.eql(DUPLICATES);
      await consumer.stop();
      expect(await resend(ring, '#1')).to.eql(DUPLICATES);
      expect(await resend(ring, 'new')).to.eql(['stored', 'duplicate']);
    }),
  );
});
