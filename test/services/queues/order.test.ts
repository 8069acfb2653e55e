import { expect } from 'chai';
import type { Tabring, Transaction } from '../../../src/index.ts';
import { objects, RingObject } from '../../../src/services/objects/index.ts';
import { queue, topic, type Queue } from '../../../src/services/queues/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { consuming, drained, forever, ignore, range, until, withTabs } from './world.ts';

const KEY = { key: 'k' } as const;

/** Consumes the queue, and resolves to the bodies with `KEY` in the order of their handlers. */
async function handled(sim: Simulation, jobs: Queue): Promise<unknown[]> {
  const seen: unknown[] = [];
  const consumer = jobs.work(({ key, body }) => key === KEY.key && seen.push(body));
  await drained(sim, jobs);
  await consumer.close();
  return seen;
}

/** Messages of other keys. Senders take turns, so this one's next message would be late. */
function fallBehind(jobs: Queue): Promise<unknown> {
  return Promise.all(range(5).map(i => jobs.send(-1, { key: `other ${i}` })));
}

describe('the messages of one key', () => {
  for (const hasConsumer of [false, true]) {
    it(`keep their order among tabs, transactions, objects and topics with any clock (consumer: ${hasConsumer})`, () =>
      withTabs(3, async ([a, b, c], sim) => {
        const open = (ring: Tabring) => topic(ring, 'news').subscribe('all');
        const [ofA, ofB, ofC] = [await open(a), await open(b), await open(c)];
        class Till extends RingObject {
          static type = 'till';
          static create = () => ({});
          sell(body: number): void {
            ofB.in(this.tx).send(body, KEY);
          }
        }
        const seen: unknown[] = [];
        await ofC.pause();
        const work = () => ofC.work(({ key, body }) => key === KEY.key && seen.push(body));
        if (hasConsumer) await consuming(sim, work());
        sim.setClockOffset(a, 86_400_000);
        await fallBehind(ofA);
        await ofA.send(0, KEY);
        await b.transaction(tx => ofB.in(tx).send(1, KEY));
        await topic(a, 'news').publish('x', 2, KEY);
        await objects(b, { classes: [Till] })
          .get(Till, 'first')
          .sell(3);
        await ofC.send(4, { ...KEY, id: 'x' });
        await (await open(await sim.reload(a))).send(5, KEY);
        if (!hasConsumer) work();
        await ofC.resume();
        await drained(sim, ofC);
        expect(seen).to.deep.equal(range(6));
      }));
  }

  it('follow the order of their transactions, even if these overlap and only write', () =>
    withTabs(3, async (rings, sim) => {
      const versions: unknown[] = [];
      rings[0].observe('status', value => versions.push(value));
      await sim.sleep(1_000);
      const change = (ring: Tabring, body: number): Promise<void> =>
        ring.transaction(tx => {
          tx.put('status', body);
          queue(ring, 'jobs').in(tx).send(body, KEY);
        });
      await Promise.all(rings.flatMap((ring, i) => [change(ring, i), change(ring, 10 + i)]));
      expect(await handled(sim, queue(rings[0], 'jobs'))).to.deep.equal(versions);
      expect(versions).to.have.length(6);
    }));

  it('are stored through a transaction that the application has wrapped', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      await ring.transaction(tx => {
        const wrapped = { partition: tx.partition.bind(tx), abort: tx.abort.bind(tx) };
        jobs.in(wrapped as Transaction).send(0, KEY);
      });
      expect(await handled(sim, jobs)).to.deep.equal([0]);
    }));

  it("do not wait for another sender's backlog of other keys", () =>
    withTabs(2, async ([a, b], sim) => {
      const seen: unknown[] = [];
      await Promise.all(range(500).map(i => queue(a, 'jobs').send(i, { key: `key ${i}` })));
      queue(a, 'jobs').work(({ body }) => sim.sleep(100).then(() => seen.push(body)));
      await until(sim, () => seen.length > 0);
      await queue(b, 'jobs').send('other', KEY);
      await until(sim, () => seen.includes('other'));
      expect(seen.length).to.be.below(15);
    }));

  it('are not overtaken by a later delayed one when their consumer is replaced', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      await Promise.all([0, 1].map(body => jobs.send(body, KEY)));
      await jobs.send(2, { ...KEY, delayMs: 2_000 });
      jobs.work(forever, { concurrency: 4 });
      await sim.sleep(5_000);
      const reloaded = await sim.reload(ring);
      expect(await handled(sim, queue(reloaded, 'jobs'))).to.deep.equal(range(3));
    }));

  it('wait behind a retry, and come before a dead letter that another tab retries later', () =>
    withTabs(2, async ([a, b], sim) => {
      const [ofA, ofB] = [queue(a, 'jobs', { attempts: 2 }), queue(b, 'jobs')];
      const seen: unknown[] = [];
      await fallBehind(ofA);
      await ofA.send('bad', KEY);
      await ofB.send('good', KEY);
      const consumer = ofA.work(
        ({ key, body }) => {
          if (key === KEY.key) seen.push(body);
          if (body === 'bad') throw new Error('no');
        },
        { onFailure: ignore },
      );
      await drained(sim, ofA);
      await consumer.close();
      expect(seen).to.deep.equal(['bad', 'bad', 'good']);
      await fallBehind(ofA);
      await ofA.send('later', KEY);
      await ofB.dead.retryAll();
      expect(await handled(sim, ofA)).to.deep.equal(['later', 'bad']);
    }));
});
