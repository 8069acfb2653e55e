import { expect } from 'chai';
import * as fc from 'fast-check';
import type { Tabring } from '../../../src/index.ts';
import { queue, type Message } from '../../../src/services/queues/index.ts';
import { Occurrences } from '../../../src/services/queues/repeating/cron.ts';
import { advance, type Job } from '../../../src/services/queues/repeating/job.ts';
import { partitionOf } from '../../../src/services/queues/rows.ts';
import { errorOf } from '../../support/errors.ts';
import { append, codeOf, drained, ignore, range, skipTime, until, withTabs } from './world.ts';

const HOUR_MS = 3_600_000;
const epochMs = Date.UTC(2030, 0, 1);
const iso = (atMs: number): string => new Date(atMs).toISOString().slice(0, 16);

describe('repeating jobs', () => {
  it('send one message for each occurrence, while all tabs set the job and the sender crashes', () =>
    withTabs(4, async (rings, sim) => {
      const start = async (ring: Tabring) => {
        const jobs = queue(ring, 'jobs');
        await jobs.repeating.set('tick', { cron: '*/2 * * * * *', body: 1 });
        return jobs.transact(({ sentAtMs }, tx) => append(tx, 'log', sentAtMs));
      };
      const consumers = await Promise.all(rings.map(start));
      await sim.sleep(5_000);
      const holder = rings[consumers.findIndex(({ lanes }) => lanes.length > 0)]!;
      sim.crash(holder);
      await sim.sleep(10_000);
      await start(await sim.reload(holder));
      const other = rings.find(ring => ring !== holder)!;
      const jobs = queue(other, 'jobs');
      await sim.sleep(3_000);
      expect(await jobs.repeating.remove('tick')).to.equal(true);
      const removedMs = sim.nowMs;
      await sim.sleep(5_000);
      await drained(sim, jobs);
      const log = (await other.get<number[]>('log'))!.sort((a, b) => a - b);
      expect(log).to.deep.equal(range(log.length).map(i => log[0]! + 2_000 * i));
      expect([log.length >= 9, removedMs - log.at(-1)! < 2_500]).to.deep.equal([true, true]);
      expect(log.at(-1)).to.be.at.most(removedMs);
      expect(await jobs.repeating.remove('tick')).to.equal(false);
    }));

  it('catch up after a time without a consumer, and can be replaced, listed and deleted', () =>
    withTabs(
      1,
      async ([ring], sim) => {
        const jobs = queue<string>(ring, 'jobs', { capacity: 65_536 });
        const body = 'x'.repeat(30_000);
        for (const catchUp of [0, 1, 3]) {
          await jobs.repeating.set(`keeps ${catchUp}`, { cron: '@hourly', body, catchUp });
        }
        await skipTime(sim, [ring], 10.5 * HOUR_MS);
        await jobs.repeating.set('keeps 1', { cron: '@hourly', body: 'new', key: '' });
        const seen: Message<string>[] = [];
        jobs.work(message => seen.push(message));
        await sim.sleep(10_000);
        expect(seen.map(({ subject, sentAtMs }) => `${subject} ${iso(sentAtMs)}`).sort()).to.eql([
          'keeps 1 2030-01-01T10:00',
          ...['08', '09', '10'].map(hour => `keeps 3 2030-01-01T${hour}:00`),
        ]);
        expect(seen.find(({ key }) => key !== 'keeps 3')).to.include({ key: '', body: 'new' });

        const daily = { cron: '0 9 * * *', timeZone: 'Asia/Kolkata', body: 'daily' };
        await jobs.repeating.set('keeps 0', daily);
        const nextAtMs = Date.UTC(2030, 0, 2, 3, 30);
        const listed = { ...daily, name: 'keeps 0', key: 'keeps 0', catchUp: 1, nextAtMs };
        expect((await jobs.repeating.list())[0]).to.deep.equal(listed);
        await jobs.delete();
        expect(await jobs.repeating.list()).to.deep.equal([]);
      },
      { epochMs },
    ));

  it('go on after the time was set back, and do not repeat what was sent ahead of time', () =>
    withTabs(
      1,
      async ([ring], sim) => {
        const [jobs, seen] = [queue(ring, 'jobs'), [] as string[]];
        await jobs.repeating.set('report', { cron: '@hourly', body: null });
        jobs.work(({ sentAtMs }) => seen.push(iso(sentAtMs).slice(11)));
        for (const hours of [3.5, -3.5, 1.5, 1, 1, 1]) {
          await skipTime(sim, [ring], hours * HOUR_MS);
          await sim.sleep(31_000);
        }
        expect(seen).to.deep.equal(['03:00', '01:00', '02:00', '04:00']);
      },
      { epochMs },
    ));

  it('refuse a bad job with a clear error, and report a damaged one', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<unknown>(ring, 'jobs');
      const set = (options: object, name = 'job') =>
        jobs.repeating.set(name, { cron: '@daily', body: 1, ...options });
      for (const [options, text] of [
        [{ cron: '* * *' }, 'it needs five fields'],
        [{ cron: '61 * * * *' }, 'Invalid value for minute: 61'],
        [{ cron: '0 0 31 2 *' }, 'never occurs'],
        [{ cron: '2031-01-01T00:00:00' }, 'it has a colon'],
        [{ cron: 7 }, 'cron must be a string'],
        [{ timeZone: 'Mars/Olympus' }, 'timeZone must be an IANA name'],
        [{ catchUp: 101 }, 'catchUp must be an integer from 0 to 100'],
        [{ body: undefined }, 'JSON-like'],
      ] as const) {
        const error = (await errorOf(() => set(options))) as Error;
        expect(error).to.include({ name: 'QueueError', code: 'invalid-argument' });
        expect(error.message).to.include(text);
      }
      expect(await codeOf(set({}, ''))).to.equal('invalid-argument');
      expect(await jobs.repeating.list()).to.deep.equal([]);

      const control = ring.partition(partitionOf('jobs', 'control'));
      await set({});
      const row = (await control.get('job/job'))!;
      await Promise.all(range(99).map(i => control.put(`job/${i}`, i === 0 ? 7 : row)));
      expect(await codeOf(set({}, 'one more'))).to.equal('busy');
      const errors: unknown[] = [];
      jobs.work(ignore, { onError: error => errors.push(error) });
      await until(sim, () => errors.length > 0);
      expect(errors[0]).to.include({ code: 'damaged' });
    }));
});

describe('the occurrences of a job', () => {
  const newJob = (cron: string, timeZone: string, doneMs: number): Job => {
    const nextMs = new Occurrences({ cron, timeZone }).after(doneMs);
    return { cron, timeZone, catchUp: 100, body: null, key: '', doneMs, nextMs, sent: [] };
  };

  it('come once a day when the clocks change', () => {
    const timesFrom = (day: string): string[] => {
      const [startMs, countMax] = [Date.parse(day), 100];
      const job = newJob('30 2 * * *', 'Europe/Berlin', startMs);
      return advance(job, { nowMs: startMs + 60 * HOUR_MS, countMax }).timesMs.map(iso);
    };
    const spring = ['2030-03-30T01:30', '2030-03-31T01:00', '2030-04-01T00:30'];
    expect(timesFrom('2030-03-30')).to.deep.equal(spring);
    const autumn = ['2030-10-26T00:30', '2030-10-27T00:30', '2030-10-28T01:30'];
    expect(timesFrom('2030-10-26')).to.deep.equal(autumn);
  });

  it('are never early and never repeated, however the time jumps', async () => {
    const steps = fc.array(fc.integer({ min: -1_000_000, max: 1_500_000 }), { maxLength: 12 });
    const property = fc.property(steps, fc.nat(3), (stepsMs, catchUp) => {
      let [job, nowMs] = [{ ...newJob('*/2 * * * *', 'UTC', epochMs), catchUp }, epochMs];
      const sent: number[] = [];
      for (const stepMs of stepsMs) {
        const result = advance(job, { nowMs: (nowMs += stepMs), countMax: 2 });
        expect(Math.max(...result.timesMs)).to.be.at.most(nowMs);
        sent.push(...result.timesMs);
        job = result.job;
      }
      expect(new Set(sent).size).to.equal(sent.length);
    });
    await fc.assert(property, { seed: 1, numRuns: 60 });
  });
});
