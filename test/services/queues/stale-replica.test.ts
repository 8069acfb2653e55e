import { expect } from 'chai';
import { queue } from '../../../src/services/queues/index.ts';
import { withStaleReplica } from '../../support/stale-replica.ts';
import { append, consuming, drained } from './world.ts';

describe("a handler that reads its tab's outdated replica", () => {
  for (const ending of ['returns', 'throws']) {
    it(`leaves no write, message or failed attempt of that run, if it ${ending}`, () =>
      withStaleReplica(async (ring, makeStale, sim) => {
        const [jobs, next] = [queue(ring, 'jobs', { attempts: 1 }), queue(ring, 'next')];
        const seen: unknown[] = [];
        const consumer = jobs.transact(async (_, tx) => {
          const text = (await tx.get<string>('key')) ?? '';
          seen.push(text);
          await append(tx, 'log', text);
          next.in(tx).send(text);
          if (text === 'old' && ending === 'throws') throw new Error('outdated');
        });
        await consuming(sim, consumer);
        await makeStale('key');
        await jobs.send(1);
        expect(await drained(sim, jobs)).to.include({ done: 1, dead: 0 });
        expect(seen).to.deep.equal(['old', 'new']);
        expect(await ring.get('log')).to.deep.equal(['new']);
        expect(await next.stats()).to.include({ waiting: 1 });
      }));
  }
});
