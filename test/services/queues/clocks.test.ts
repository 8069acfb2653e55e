import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { queue, topic } from '../../../src/services/queues/index.ts';
import { partitionOf } from '../../../src/services/queues/rows.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { drained, ignore, JOIN, until, withTabs } from './world.ts';

const DAY_MS = 86_400_000;
const options = { epochMs: EPOCH_MS };

describe('queues with a wrong clock', () => {
  for (const clockOffsetMs of [-600_000, 2 * DAY_MS]) {
    it(`keep the delays and expiry of a tab that has just joined (${clockOffsetMs} ms)`, () =>
      withTabs(
        3,
        async ([a], sim) => {
          const waitsMs: number[] = [];
          const pager = await topic<number>(a, 'alerts').subscribe('pager');
          const queues = [queue<number>(a, 'jobs'), pager];
          for (const one of queues) one.work(({ body }) => waitsMs.push(sim.nowMs - body));
          const wrong = await sim.join(JOIN, { clockOffsetMs });
          const [jobs, timed] = [queue(wrong, 'jobs'), { delayMs: 3_000, expiresMs: 60_000 }];
          const startMs = sim.nowMs;
          await Promise.all([
            wrong.transaction(tx => jobs.in(tx).send(startMs, timed)),
            jobs.send(startMs, timed),
            topic(wrong, 'alerts').publish('fire', startMs, timed),
          ]);
          await until(sim, () => waitsMs.length === 3);
          for (const waitMs of waitsMs) expect(waitMs).to.be.within(2_900, 4_000);
        },
        options,
      ));
  }

  it('neither expire a fresh message nor forget an id at a consumer that is two days ahead', () =>
    withTabs(
      3,
      async ([a, b], sim) => {
        const jobs = queue(a, 'jobs');
        sim.setClockOffset(b, 2 * DAY_MS);
        await jobs.send(1, { id: 'pay', expiresMs: 60_000 });
        queue(b, 'jobs').work(ignore);
        expect(await drained(sim, jobs)).to.include({ done: 1, expired: 0 });
        await sim.sleep(2_000);
        const resend = (ring: Tabring) => queue(ring, 'jobs').send(1, { id: 'pay' });
        expect([await resend(a), await resend(b)]).to.deep.equal(['duplicate', 'duplicate']);
      },
      options,
    ));

  it('delete nothing by age on the word of one browser', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      jobs.work(ignore);
      await jobs.send(1, { id: 'pay' });
      sim.setClockOffset(ring, 2 * DAY_MS);
      await sim.sleep(65_000);
      const { entries } = await ring.partition(partitionOf('jobs', 0)).range({ prefix: 'p/' });
      expect([entries.length, await jobs.send(1, { id: 'pay' })]).to.deep.equal([1, 'duplicate']);
    }));

  it('wait no longer than the delay for a message that was stamped a year ahead', () =>
    withTabs(3, async ([a], sim) => {
      const [jobs, atMs] = [queue(a, 'jobs'), 365 * DAY_MS];
      const message = { body: 1, atMs, dueMs: atMs + 2_000 };
      const [lane, lineage] = [a.partition(partitionOf('jobs', 0)), a.lineage.id];
      await lane.put('s/sx/0000000000000001', { lineage, messages: [message] });
      await lane.put('w/x', { lineage, parked: [[0, 'waiting', 1, atMs, { body: 2, atMs }]] });
      jobs.work(ignore);
      expect(await drained(sim, jobs)).to.include({ done: 2 });
    }));
});
