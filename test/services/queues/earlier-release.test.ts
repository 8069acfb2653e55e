import { expect } from 'chai';
import * as today from '../../../src/services/queues/index.ts';
import { releasedQueues } from './released.ts';
import { consuming, drained, skipTime, until, withTabs } from './world.ts';

describe('the queues of release 849a641', () => {
  it("share messages, ids, jobs and dead letters with today's", () =>
    withTabs(2, async ([a, b], sim) => {
      const old = releasedQueues().queue(a, 'jobs', { attempts: 1 });
      const jobs = today.queue(b, 'jobs', { attempts: 1 });
      const seen: unknown[] = [];
      let isBroken = true;
      const handler = ({ body }: today.Message): void => {
        if (isBroken && body !== 'tick') throw Object.assign(new Error('no'), { code: 7, left: 1 });
        seen.push(body);
      };
      const oldConsumer = await consuming(sim, old.work(handler));
      jobs.work(handler);
      await old.send('later', { id: 'later', delayMs: 3_600_000 });
      await jobs.send('first', { id: 'first' });
      expect(await old.send('first', { id: 'first' })).to.equal('duplicate');
      await jobs.repeating.set('tick', { cron: '* * * * * *', body: 'tick' });
      await until(sim, () => seen.length > 0);
      expect(oldConsumer.lanes).to.deep.equal([0]);
      await jobs.repeating.remove('tick');

      await oldConsumer.stop();
      await skipTime(sim, [a, b], 660_000);
      expect(await jobs.send('later', { id: 'later' })).to.equal('duplicate');
      await old.send('second');
      await until(sim, async () => (await old.stats()).deadLetters === 2);
      for (const { dead } of [old, jobs]) {
        expect((await dead.list()).map(({ error }) => error.message)).to.deep.equal(['no', 'no']);
      }
      isBroken = false;
      expect(await jobs.dead.retryAll()).to.equal(2);
      await skipTime(sim, [a, b], 3_600_000);
      await drained(sim, old);
      expect(seen.filter(body => body !== 'tick')).to.have.members(['first', 'second', 'later']);
    }));
});
