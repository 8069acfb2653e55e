import { expect } from 'chai';
import { queue } from '../../../src/services/queues/index.ts';
import { codeOf, drained, ignore, range, skipTime, withTabs } from './world.ts';

describe('dead letters', () => {
  it('keep the fields, the cause and the stack of an error', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs', { attempts: 1 });
      function explode(): never {
        const cause = new TypeError('no route', { cause: 'offline' });
        const fields = { code: 429, left: { seats: 3 }, retry: () => {} };
        throw Object.assign(new RangeError('no', { cause }), fields);
      }
      jobs.work(explode, { onFailure: ignore });
      await jobs.send(1);
      await drained(sim, jobs);
      const { error } = (await jobs.dead.list())[0]!;
      const plain = { name: 'RangeError', message: 'no', code: '429', left: { seats: 3 } };
      expect({ ...error }).to.deep.equal(plain);
      expect(error.stack).to.include('explode');
      expect(error.cause).to.be.instanceOf(TypeError);
      expect(error.cause).to.include({ message: 'no route', cause: 'offline' });
    }));

  it('come only after an outage of minutes, and go to onError unless there is onFailure', () =>
    withTabs(1, async ([ring], sim) => {
      const [mails, bills] = [queue<number>(ring, 'mails'), queue<number>(ring, 'bills')];
      const [outage, reports] = [new TypeError('Failed to fetch'), [] as unknown[]];
      const handler = ({ body: backMs }: { body: number }): void => {
        if (sim.nowMs < backMs) throw outage;
      };
      const onError = (error: unknown) => reports.push(error);
      mails.work(handler, { onError });
      bills.transact(handler, { onError, onFailure: ignore });

      await mails.send(sim.nowMs + 420_000);
      await Promise.all([mails, bills].map(jobs => jobs.send(Number.MAX_VALUE)));
      await sim.sleep(700_000);

      expect(await mails.stats()).to.include({ done: 1, dead: 1 });
      expect(await bills.stats()).to.include({ dead: 1 });
      expect(reports).to.have.length(1);
      expect(reports[0]).to.include({ code: 'dead-letter', cause: outage });
    }));

  it("go to the queue's onError, unless the consumer has its own", () =>
    withTabs(1, async ([ring], sim) => {
      const heard: string[] = [];
      const jobs = queue(ring, 'jobs', { attempts: 1, onError: () => heard.push('queue') });
      const fail = (): Promise<never> => Promise.reject(new Error('broken'));

      for (const options of [{}, { onError: () => heard.push('consumer') }]) {
        const consumer = jobs.work(fail, options);
        await jobs.send(0);
        await drained(sim, jobs);
        await consumer.stop();
      }

      expect(heard).to.deep.equal(['queue', 'consumer']);
      expect(() => queue(ring, 'jobs', { onError: 1 as never })).to.throw('onError');
    }));

  it('are all retried once by two tabs, through a lane that is smaller than they are', () =>
    withTabs(2, async ([a, b], sim) => {
      const jobs = queue<[number, string]>(a, 'jobs', { attempts: 1, capacity: 65_536 });
      const seen: number[] = [];
      let isBroken = true;
      jobs.work(({ body: [i] }) => (isBroken || i === 7 ? Promise.reject(i) : seen.push(i)), {
        onFailure: ignore,
      });
      await Promise.all(range(120).map(i => jobs.send([i, 'x'.repeat(1_500)], { id: `#${i}` })));
      expect(await drained(sim, jobs)).to.include({ deadLetters: 120 });
      isBroken = false;
      const counts = await Promise.all([jobs.dead.retryAll(), queue(b, 'jobs').dead.retryAll()]);
      expect(counts[0] + counts[1]).to.equal(120);
      expect(await drained(sim, jobs)).to.include({ done: 119, deadLetters: 1 });
      expect(seen).to.have.members(range(120).filter(i => i !== 7));
    }));

  it('keep the order of their failures, use their ids again, and stay if there is no room', () =>
    withTabs(2, async ([a, b], sim) => {
      const jobs = queue<[number, string]>(a, 'jobs', { attempts: 1, capacity: 65_536 });
      const failing = jobs.work(() => Promise.reject(new Error('no')), { onFailure: ignore });
      const send = (i: number) => jobs.send([i, 'x'.repeat(10_000)], { id: `#${i}`, key: 'k' });
      await Promise.all(range(20).map(send));
      await drained(sim, jobs);
      await failing.stop();
      await skipTime(sim, [a, b], 660_000);
      expect(await codeOf(jobs.dead.retryAll())).to.equal('busy');
      const { waiting, deadLetters } = await jobs.stats();
      expect([waiting + deadLetters, deadLetters > 0]).to.deep.equal([20, true]);

      const seen: number[] = [];
      jobs.work(({ body }) => seen.push(body[0]), { onFailure: ignore });
      expect(await jobs.dead.retryAll()).to.equal(deadLetters);
      expect(await send(19)).to.equal('duplicate');
      await drained(sim, jobs);
      expect(seen).to.deep.equal(range(20));
      expect(await jobs.dead.retryAll()).to.equal(0);
    }));
});
