import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { queue } from '../../../src/services/queues/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { append, consuming, drained, forever, until, withTabs, type Rings } from './world.ts';

const logging = (ring: Tabring, before: () => unknown = () => undefined) =>
  queue(ring, 'jobs').transact(async ({ body }, tx) => {
    await append(tx, 'log', body);
    await before();
  });

describe('a message takes effect once', () => {
  it('when the next consumer finishes a segment whose last message was done first', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      await Promise.all([jobs.send('slow'), jobs.send('fast')]);
      jobs.work(({ body }) => body === 'slow' && forever(), { concurrency: 2 });
      await until(sim, async () => (await jobs.stats()).done === 1);
      const reloaded = await sim.reload(ring);
      logging(reloaded);
      await sim.sleep(2_000);
      expect(await reloaded.get('log')).to.deep.equal(['slow']);
    }));

  it('when the reply of the consumer is lost, and the sender repeats its segment', () =>
    withTabs(3, async ([a, b], sim) => {
      await consuming(sim, logging(b));
      const jobs = queue(a, 'jobs');
      const stop = a.intercept({
        async request(_call, next) {
          await next();
          await until(sim, () => a.get('log')); // It has been consumed.
          return 'lost';
        },
      });
      expect(await jobs.send(1)).to.equal('stored');
      stop();
      const restarted = await sim.reload(b); // Only its memory would know the segment.
      logging(restarted);
      await drained(sim, jobs);
      expect(await a.get('log')).to.deep.equal([1]);
    }));

  it('when the consumer dies as soon as its effect is committed', () =>
    withTabs(4, async ([a, b], sim) => {
      await consuming(sim, logging(b));
      await queue(a, 'jobs').send(1, { delayMs: 500 });
      await sim.sleep(400);
      b.on('transaction', () => sim.isOpen(b) && sim.crash(b));
      await until(sim, () => !sim.isOpen(b));
      logging(a);
      expect(await drained(sim, queue(a, 'jobs'))).to.include({ done: 1 });
      expect(await a.get('log')).to.deep.equal([1]);
    }));

  /** The first run of the handler is interrupted. It reads nothing, so only the stamp can stop it. */
  async function replaceDuringHandler(
    [a, b]: Rings,
    sim: Simulation,
    interrupt: () => Promise<void>,
  ): Promise<void> {
    let [runCount, hasReturned] = [0, false];
    const consume = (ring: Tabring) =>
      queue(ring, 'jobs').transact(async (_message, tx) => {
        tx.partition('effects').put(`run ${++runCount}`, true);
        if (runCount > 1) return;
        await interrupt();
        hasReturned = true;
      });
    await consuming(sim, consume(b));
    consume(a);
    await queue(a, 'jobs').send(1);
    await until(sim, () => hasReturned);
    await sim.sleep(3_000);
    expect(await drained(sim, queue(a, 'jobs'))).to.include({ done: 1 });
    expect((await a.partition('effects').range()).entries).to.deep.equal([['run 2', true]]);
  }

  it('when the consumer stands still in a handler, is replaced, and wakes up', () =>
    withTabs(4, (rings, sim) =>
      replaceDuringHandler(rings, sim, () => {
        sim.pause(rings[1], 8_000);
        return new Promise(resolve => rings[1].after(1, resolve));
      }),
    ));

  it('when the consumer is replaced during a handler, and its observer has not told it yet', () =>
    withTabs(4, (rings, sim) => {
      const [a, b] = rings;
      let isBehind = false;
      const partitionOf = b.partition.bind(b);
      b.partition = <T>(name: string) => {
        const partition = partitionOf<T>(name);
        const observe = partition.observe.bind(partition);
        partition.observe = (range, observer, options) =>
          observe(range, changes => isBehind || observer(changes), options);
        return partition;
      };
      return replaceDuringHandler(rings, sim, async () => {
        isBehind = true;
        sim.partition([[b.id]]);
        await sim.sleep(6_000);
        sim.heal();
        await until(sim, () => a.partition('effects').get('run 2'));
        await b.put('reconnected', true, { outside: true });
      });
    }));
});
