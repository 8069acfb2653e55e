import { expect } from 'chai';
import { Tabring } from '../../../src/index.ts';
import { queue, type Message } from '../../../src/services/queues/index.ts';

describe('a queue in a page', () => {
  it('runs a repeating job, lets a handler extend its time, and retries its dead letters', async () => {
    const ring = await Tabring.join({ network: crypto.randomUUID(), store: 'memory' });
    const sleep = (ms: number) => new Promise<void>(resolve => ring.after(ms, resolve));
    try {
      const jobs = queue<string>(ring, 'jobs', { attempts: 1 });
      const done: Message<string>[] = [];
      let isBroken = true;
      jobs.work(
        async function deliver(message, { extend }) {
          if (isBroken) throw Object.assign(new Error('no', { cause: 'why' }), { left: 3 });
          extend(30_000);
          await sleep(100);
          done.push(message);
        },
        { timeoutMs: 50, onFailure: () => {} },
      );
      await jobs.send('letter');
      while ((await jobs.stats()).deadLetters === 0) await sleep(20);
      const { error } = (await jobs.dead.list())[0]!;
      expect([error['left'], error.cause]).to.deep.equal([3, 'why']);
      expect(error.stack).to.include('deliver');
      isBroken = false;
      expect(await jobs.dead.retryAll()).to.equal(1);

      await jobs.repeating.set('tick', { cron: '* * * * * *', timeZone: 'Asia/Tokyo', body: 'x' });
      while (done.length < 2) await sleep(20);
      expect(done.slice(0, 2).map(({ subject }) => subject)).to.deep.equal(['', 'tick']);
      expect(done[1]!.sentAtMs % 1_000).to.equal(0);
    } finally {
      await ring.leave();
    }
  });
});
