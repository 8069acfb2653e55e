import { expect } from 'chai';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import {
  queue,
  type Consumer,
  type Message,
  type Queue,
} from '../../../src/services/queues/index.ts';
import { partitionOf } from '../../../src/services/queues/rows.ts';
import { long } from '../../support/scale.ts';
import { NETWORK } from '../../support/world.ts';
import { append, codeOf, consuming, drained, ignore, range, until, withTabs } from './world.ts';

/** What both kinds of consumer must do alike. */
for (const kind of ['work', 'transact'] as const) {
  const consume = <T>(jobs: Queue<T>, handler: (message: Message<T>) => unknown, options = {}) =>
    jobs[kind](handler, options);

  describe(`a consumer by ${kind}`, () => {
    it('retries with growing waits, holds the key up, and lets other keys pass', () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<string>(ring, 'jobs');
        await Promise.all(['a1', 'a2', 'b1', 'a3', 'b2'].map(b => jobs.send(b, { key: b[0]! })));
        const [done, failedAtMs] = [new Set<string>(), [] as number[]];
        const handler = ({ body, attempt }: Message<string>): void => {
          if (body === 'a2' && attempt < 4) throw new Error('not yet');
          done.add(body);
        };
        const options = { onFailure: () => failedAtMs.push(sim.nowMs) };
        const first = consume(jobs, handler, options);
        await until(sim, () => failedAtMs.length === 2);
        await jobs.send('a4', { key: 'a' });
        await first.stop(); // The attempts, the wait and the order are stored.
        consume(jobs, handler, options);
        expect(await drained(sim, jobs)).to.include({ done: 6, dead: 0 });
        expect([...done]).to.deep.equal(['a1', 'b1', 'b2', 'a2', 'a3', 'a4']);
        expect(failedAtMs[1]! - failedAtMs[0]!).to.be.within(1_000, 1_300);
        expect(failedAtMs[2]! - failedAtMs[1]!).to.be.within(2_000, 2_600);
      }));

    it('makes a dead letter with its error, which can be retried or discarded', () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<string>(ring, 'jobs', { attempts: 2, retryDelayMs: 10 });
        let isBroken = true;
        consume(
          jobs,
          ({ body }) => {
            if (isBroken && body !== 'good') {
              throw Object.assign(new RangeError(body), { code: 'E1' });
            }
          },
          { onFailure: ignore },
        );
        await Promise.all(['bad', 'good', 'worse'].map(body => jobs.send(body, { key: 'k' })));
        expect(await drained(sim, jobs)).to.include({ done: 1, dead: 2, deadLetters: 2 });
        const [bad] = await jobs.dead.list({ limit: 1 });
        expect(bad!.error).to.deep.equal({ name: 'RangeError', message: 'bad', code: 'E1' });
        expect(bad!.message).to.include({ body: 'bad', key: 'k', attempt: 2 });
        const [worse] = await jobs.dead.list({ after: bad!.id });
        isBroken = false;
        const retries = await Promise.all([jobs.dead.retry(bad!.id), jobs.dead.retry(bad!.id)]);
        expect(retries).to.have.members([true, false]);
        expect(await jobs.dead.discard(worse!.id)).to.equal(true);
        expect(await drained(sim, jobs)).to.include({ done: 2, dead: 2, deadLetters: 0 });
      }));

    it('can be closed by its own handler, and releases its lane', () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue(ring, 'jobs');
        await Promise.all([jobs.send(1), jobs.send(2)]);
        const consumer: Consumer = consume(jobs, () => consumer.close());
        await consumer.stopped;
        expect(await jobs.stats()).to.include({ done: 1, waiting: 1 });
        const next = await consuming(sim, consume(jobs, ignore));
        await drained(sim, jobs);
        await next.close();
        expect(next.lanes).to.deep.equal([]);
      }));

    it('delays and expires messages, also across a change of consumer', () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<string>(ring, 'jobs');
        await Promise.all([
          jobs.send('later', { key: 'k', delayMs: 5_000 }),
          jobs.send('soon', { key: 'k', delayMs: 2_000 }),
          jobs.send('now', { key: 'k', expiresMs: 9_000 }),
          jobs.send('stale', { key: 'k', expiresMs: 500 }),
          jobs.send('never', { delayMs: 50_000, expiresMs: 3_000 }),
        ]);
        await sim.sleep(1_000);
        const seen: unknown[] = [];
        const handler = ({ body, sentAtMs }: Message<string>) =>
          seen.push([body, Math.floor((ring.environment.wallMs() - sentAtMs) / 1_000)]);
        const first = consume(jobs, handler);
        await sim.sleep(2_500);
        await first.stop();
        consume(jobs, handler);
        expect(await drained(sim, jobs)).to.include({ done: 3, expired: 2 });
        expect(seen).to.deep.equal([
          ['now', 1],
          ['soon', 2],
          ['later', 5],
        ]);
      }));

    long(it)(
      'parks thousands of messages behind a failing one in few rows, and keeps their order',
      () =>
        withTabs(1, async ([ring], sim) => {
          const jobs = queue<number>(ring, 'jobs', { retryDelayMs: 10_000 });
          await Promise.all(range(4_500).map(i => jobs.send(i, { key: 'stuck' })));
          await jobs.send(-1, { key: 'free' });
          const seen: number[] = [];
          consume(jobs, ({ body, attempt }) => {
            if (body === 0 && attempt === 1) throw new Error('once');
            seen.push(body);
          });
          await until(sim, () => seen.length > 0);
          expect((await ring.partition(partitionOf('jobs', 0)).size()).rows).to.be.below(60);
          await drained(sim, jobs);
          expect(seen).to.deep.equal([-1, ...range(4_500)]);
        }),
    );
  });
}

describe('work', () => {
  it('runs up to `concurrency` handlers in the tab, and one for each key', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs', { lanes: 2 });
      await Promise.all(range(60).map(i => jobs.send(i, { key: `k${i % 6}` })));
      const [running, last] = [new Set<string>(), new Map<string, number>()];
      let most = 0;
      const handler = async ({ key, body }: Message<number>): Promise<void> => {
        expect(running).not.to.include(key);
        expect(body).to.be.above(last.get(key) ?? -1);
        most = Math.max(most, running.add(key).size);
        await sim.sleep(20 + (body % 7) * 10);
        last.set(key, body);
        running.delete(key);
      };
      jobs.work(handler, {
        concurrency: 4,
        onFailure: error => ring.environment.reportError(error),
      });
      expect(await drained(sim, jobs)).to.include({ done: 60 });
      expect(most).to.equal(4);
    }));

  it('takes senders in turn', () =>
    withTabs(2, async ([a, b], sim) => {
      const seen: unknown[] = [];
      await Promise.all(range(500).map(i => queue(a, 'jobs').send(i)));
      queue(a, 'jobs').work(({ body }) => sim.sleep(100).then(() => seen.push(body)));
      await until(sim, () => seen.length > 0);
      await queue(b, 'jobs').send('other');
      await until(sim, () => seen.includes('other'));
      expect(seen.length).to.be.below(15);
    }));

  it('lets a running handler finish when it stops, and allows one consumer in a tab', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      await Promise.all([jobs.send(1), jobs.send(2)]);
      const controller = new AbortController();
      const handler = () => {
        controller.abort();
        return sim.sleep(1_000);
      };
      const consumer = jobs.work(handler, { signal: controller.signal });
      expect(await codeOf(() => jobs.transact(ignore))).to.equal('invalid-argument');
      await until(sim, () => controller.signal.aborted);
      await jobs.work(ignore).stop(); // It may follow one that is stopping.
      const stats = await jobs.stats();
      expect(stats).to.include({ done: 1, waiting: 1 });
      expect([stats.lanes[0]!.consumer, consumer.lanes]).to.deep.equal([null, []]);
    }));
});

describe('transact', () => {
  it('commits nothing of a handler that throws, and all of its neighbours once', () =>
    withTabs(1, async ([ring], sim) => {
      const [jobs, next] = [queue<number>(ring, 'jobs', { attempts: 1 }), queue(ring, 'next')];
      await Promise.all(range(40).map(i => jobs.send(i)));
      jobs.transact(
        async ({ body, key }, tx) => {
          await append(tx, 'log', body);
          next.in(tx).send(body, { key });
          if (body % 10 === 9) throw new Error('bad');
        },
        { onFailure: ignore },
      );
      expect(await drained(sim, jobs)).to.include({ done: 36, dead: 4 });
      expect(await ring.get('log')).to.deep.equal(range(40).filter(i => i % 10 !== 9));
      expect(await next.stats()).to.include({ waiting: 36 });
    }));

  it('grows its batches, and cuts them at the limit of a transaction', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs', { attempts: 1 });
      await Promise.all([
        ...range(300).map(() => jobs.send(3)),
        jobs.send(15_990),
        jobs.send(16_100),
      ]);
      jobs.transact(({ id, body }, tx) => range(body).forEach(i => tx.put(`${id}/${i}`, i)), {
        onFailure: ignore,
      });
      expect(await drained(sim, jobs)).to.include({ done: 301, dead: 1 });
      expect(ring.metrics().calls.background.writes.started).to.be.within(5, 25);
      expect((await jobs.dead.list())[0]!.error.message).to.include('16,000 keys');
    }));

  it('grows its batches on links so slow that one read takes a fifth of a second', () =>
    withTabs(3, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs');
      await Promise.all(range(100).map(i => jobs.send(i)));
      sim.setSlowness(12);
      jobs.transact(({ body }, tx) => append(tx, 'log', body));
      await until(sim, async () => (await ring.get<number[]>('log'))?.length === 100);
      expect(ring.metrics().calls.background.writes.started).to.be.below(12);
    }));

  it('grows its batches beyond the first reads of eight keys', () =>
    withTabs(
      3,
      async ([ring], sim) => {
        const jobs = queue<number>(ring, 'jobs');
        await Promise.all(range(250).map(i => jobs.send(i)));
        const batches = new Set<unknown>();
        jobs.transact(async ({ body }, tx) => {
          batches.add(tx);
          // Unlike a key, a set is never read from the tab's own replica alone.
          await tx.set(`set ${body % 8}`).values();
        });
        await drained(sim, jobs);
        expect(batches.size).to.equal(8);
      },
      { network: NETWORK },
    ));

  it('writes rows of a collection', () =>
    withTabs(1, async ([ring], sim) => {
      const totals = collection(ring, 'totals', {
        row: v.object({ id: v.string(), sum: v.number() }),
      });
      const readings = queue<number>(ring, 'readings');
      await totals.insert({ id: 'm', sum: 0 });
      readings.transact(({ key, body }, tx) =>
        totals.in(tx).update(key, row => ({ ...row, sum: row.sum + body })),
      );
      await Promise.all(range(50).map(i => readings.send(i, { key: 'm' })));
      await drained(sim, readings);
      expect(await totals.get('m')).to.deep.equal({ id: 'm', sum: 1_225 });
    }));

  it('waits for room in the next queue without using up attempts', () =>
    withTabs(1, async ([ring], sim) => {
      const first = queue<number>(ring, 'first', { attempts: 1 });
      const second = queue<[number, string]>(ring, 'second', { capacity: 65_536 });
      await Promise.all(range(100).map(i => first.send(i)));
      first.transact(({ body }, tx) => second.in(tx).send([body, 'x'.repeat(4_000)], { key: 'k' }));
      await sim.sleep(5_000);
      expect((await second.stats()).waiting).to.be.within(16, 40);
      const seen: number[] = [];
      second.work(({ body }) => seen.push(body[0]));
      expect(await drained(sim, first)).to.include({ done: 100, dead: 0 });
      await drained(sim, second);
      expect(seen).to.deep.equal(range(100));
    }));
});

describe('administration of a queue', () => {
  it('pauses and resumes the consumer of another tab', () =>
    withTabs(3, async ([a, b], sim) => {
      const seen: unknown[] = [];
      const jobs = queue(a, 'jobs', { lanes: 2 });
      await consuming(
        sim,
        queue(b, 'jobs', { lanes: 2 }).work(({ body }) => seen.push(body)),
      );
      await jobs.pause();
      await jobs.send(1);
      const stats = await jobs.stats();
      expect(stats).to.include({ isPaused: true, waiting: 1 });
      expect(stats.lanes.map(lane => lane.consumer)).to.deep.equal([b.id, b.id]);
      await sim.sleep(2_000);
      expect(seen).to.deep.equal([]);
      await jobs.resume();
      expect(await drained(sim, jobs)).to.include({ isPaused: false, done: 1 });
    }));

  it('purges under a busy consumer, and counts every message once', () =>
    withTabs(3, async ([a, b], sim) => {
      const jobs = queue<number>(a, 'jobs');
      await Promise.all(range(2_000).map(i => jobs.send(i, { delayMs: i < 5 ? 60_000 : 0 })));
      queue<number>(b, 'jobs').transact(async ({ body }, tx) => {
        await sim.sleep(60);
        await append(tx, 'log', body);
      });
      await sim.sleep(2_000);
      const purged = await jobs.purge();
      await jobs.send(-1);
      const stats = await drained(sim, jobs);
      const log = (await a.get<number[]>('log'))!;
      expect(purged).to.be.within(1_900, 1_999);
      expect(stats).to.include({ purged, done: 2_001 - purged });
      expect([log.length, log.at(-1)]).to.deep.equal([stats.done, -1]);
    }));

  it('deletes all rows and stops consumers; the name can be used again', () =>
    withTabs(3, async ([a, b], sim) => {
      const jobs = queue(a, 'jobs', { lanes: 2, attempts: 1 });
      await Promise.all([jobs.send(1, { id: 'x' }), jobs.send(2, { delayMs: 60_000 })]);
      const consumer = queue(b, 'jobs', { attempts: 1 }).work(
        () => Promise.reject(new Error('no')),
        { onFailure: ignore },
      );
      await until(sim, async () => (await jobs.stats()).deadLetters === 1);
      await jobs.delete();
      await consumer.stopped;
      for (const part of [0, 1, 'dead', 'control'] as const) {
        expect((await a.partition(partitionOf('jobs', part)).range()).entries).to.deep.equal([]);
      }
      expect(await jobs.send(3, { id: 'x' })).to.equal('stored');
      expect(await jobs.stats()).to.include({ waiting: 1, dead: 0 });
    }));

  it('stops a lane and says so while the dead letters are full', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<string>(ring, 'jobs', { attempts: 1 });
      const dead = ring.partition(partitionOf('jobs', 'dead'));
      for (const i of range(16)) await dead.put(`filler ${i}`, new Uint8Array(2 ** 20 - 100));
      const errors: unknown[] = [];
      const handler = ({ body }: Message<string>) => body !== 'good' && Promise.reject(new Error());
      jobs.work(handler, {
        onError: error => errors.push((error as { code: string }).code),
        onFailure: ignore,
      });
      await Promise.all(['bad'.repeat(5_000), 'good'].map(body => jobs.send(body)));
      await sim.sleep(5_000);
      expect(errors).to.deep.equal(['dead-letters-full']);
      expect((await jobs.stats()).lanes[0]).to.include({ isBlocked: true, waiting: 2 });
      await jobs.dead.discard('filler 0');
      expect((await drained(sim, jobs)).lanes[0]).to.include({
        isBlocked: false,
        dead: 1,
        done: 1,
      });
    }));

  it('reports a damaged row, keeps it, and goes on', () =>
    withTabs(1, async ([ring], sim) => {
      const lane = ring.partition(partitionOf('jobs', 0));
      await Promise.all([lane.put('s/sx/0000000000000001', { messages: 7 }), lane.put('w/x', 7)]);
      const [jobs, errors] = [queue(ring, 'jobs'), [] as unknown[]];
      jobs.work(ignore, {
        onError: error => errors.push((error as { code: string }).code),
      });
      await jobs.send(1);
      expect(await drained(sim, jobs)).to.include({ done: 1 });
      expect([errors, await lane.get('w/x')]).to.deep.equal([['damaged', 'damaged'], 7]);
    }));
});
