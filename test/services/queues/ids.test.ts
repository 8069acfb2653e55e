import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { queue, topic } from '../../../src/services/queues/index.ts';
import { IdArchive } from '../../../src/services/queues/id-archive.ts';
import { ARCHIVED_KEY, partitionOf, UNLISTED_KEY } from '../../../src/services/queues/rows.ts';
import { long } from '../../support/scale.ts';
import { codeOf, consuming, drained, ignore, range, skipTime, until, withTabs } from './world.ts';

const HOUR_MS = 3_600_000;
const LANE = partitionOf('jobs', 0);

/** The results of sending a message with this id, by `send` and in a transaction. */
async function resend(ring: Tabring, id: string): Promise<string[]> {
  const jobs = queue(ring, 'jobs');
  return [await jobs.send(1, { id }), await ring.transaction(tx => jobs.in(tx).send(1, { id }))];
}

async function rowCountOf(ring: Tabring): Promise<{ lane: number; archive: number }> {
  const names = [LANE, ...new IdArchive(ring, 'jobs', 0).partitions];
  const sizes = await Promise.all(names.map(name => ring.partition(name).size()));
  const [lane = 0, ...others] = sizes.map(({ rows }) => rows);
  return { lane, archive: others.reduce((a, b) => a + b) };
}

describe('the id of a message', () => {
  const DUPLICATES = ['duplicate', 'duplicate'];

  it('counts from the time of sending, if the tabs sleep before the message is stored', () =>
    withTabs(2, async ([a, b], sim) => {
      await consuming(sim, queue(a, 'jobs').work(ignore));
      const jobs = queue(b, 'jobs');
      await jobs.send(1, { id: 'once' });
      await drained(sim, jobs);
      const again = jobs.send(1, { id: 'once' });
      await sim.sleep(0);
      for (const ring of [a, b]) sim.setClockOffset(ring, HOUR_MS);
      expect(await again).to.equal('duplicate');
    }));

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

  it('is in use for ten minutes behind thousands of others, which take no capacity and are removed then', () =>
    withTabs(1, async ([first], sim) => {
      const open = (ring: Tabring) => queue(ring, 'jobs', { capacity: 65_536 });
      open(first).work(ignore);
      const ids = range(2_300).map(i => `a rather long id, number ${i}`);
      const sendAll = async (ring: Tabring): Promise<Set<string>> =>
        new Set(await Promise.all(ids.map(id => open(ring).send(1, { id, timeoutMs: 60_000 }))));
      expect(await sendAll(first)).to.eql(new Set(['stored']));
      await drained(sim, open(first));
      await until(sim, async () => (await rowCountOf(first)).lane < 2_110);
      expect(await resend(first, ids[0]!)).to.eql(DUPLICATES);

      const ring = await sim.reload(first);
      await open(ring).ready(); // A lone browser's time counts only while a service uses it.
      await sim.sleep(500_000);
      expect(await sendAll(ring), 'without a consumer').to.eql(new Set(['duplicate']));
      expect(await open(ring).send(0, { isDroppable: true })).to.equal('stored');
      await sim.sleep(160_000);
      expect(await resend(ring, ids[0]!)).to.eql(['stored', 'duplicate']);
      open(ring).work(ignore);
      await until(sim, async () => !(await ring.partition(LANE).get(ARCHIVED_KEY)));
      await until(sim, async () => (await rowCountOf(ring)).lane < 10);
      expect((await rowCountOf(ring)).archive).to.equal(0);
    }));

  long(it)('does not fill a lane so far that no consumer can claim it', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      const sends = range(10_000).map(i => jobs.send(1, { id: `#${i}`, timeoutMs: 2_000 }));
      const codes = new Set(await Promise.all(sends.map(codeOf)));
      expect(codes).to.eql(new Set(['no error', 'busy']));
      await consuming(sim, jobs.work(ignore));
    }),
  );

  it('is free again after the queue was deleted, even if it was archived', () =>
    withTabs(1, async ([ring]) => {
      const archive = new IdArchive(ring, 'jobs', 0);
      await queue(ring, 'jobs').ready();
      await ring.transaction(tx => archive.add(tx, [['x', ring.environment.wallMs()]], 0));
      expect(await resend(ring, 'x')).to.eql(DUPLICATES);
      await queue(ring, 'jobs').delete();
      expect(await rowCountOf(ring)).to.eql({ lane: 0, archive: 0 });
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
