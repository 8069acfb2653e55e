import { expect } from 'chai';
import type { Tabring } from '../../src/index.ts';
import { queue } from '../../src/queues/index.ts';
import type { Simulation } from '../../src/simulation/index.ts';
import { append, consuming, drained, forever, until, withTabs } from './world.ts';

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

  const interruptions: Record<string, (ring: Tabring, sim: Simulation) => void> = {
    'stands still': (ring, sim) => sim.pause(ring, 8_000),
    'is cut off': (ring, sim) => {
      sim.partition([[ring.id]]);
      sim.after(6_000, () => sim.heal());
    },
  };
  for (const [name, interrupt] of Object.entries(interruptions)) {
    it(`when the consumer ${name} in a handler, is replaced, and comes back`, () =>
      withTabs(4, async ([a, b], sim) => {
        let runCount = 0;
        // The handler reads nothing, so only the stamp can stop its commit.
        const blind = (ring: Tabring) =>
          queue(ring, 'jobs').transact(async (_message, tx) => {
            tx.partition('effects').put(`run ${++runCount}`, true);
            if (runCount > 1) return;
            interrupt(ring, sim);
            await new Promise<void>(resolve => ring.after(1, resolve));
          });
        await consuming(sim, blind(b));
        blind(a);
        await queue(a, 'jobs').send(1);
        await sim.sleep(14_000);
        expect(await drained(sim, queue(a, 'jobs'))).to.include({ done: 1 });
        expect((await a.partition('effects').range()).entries).to.deep.equal([['run 2', true]]);
      }));
  }
});
