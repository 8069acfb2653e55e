import { expect } from 'chai';
import { objects, RingObject } from '../../../src/services/objects/index.ts';
import { queue, topic, type Message } from '../../../src/services/queues/index.ts';
import { partitionOf } from '../../../src/services/queues/rows.ts';
import { long } from '../../support/scale.ts';
import { codeOf, consuming, drained, ignore, range, withTabs } from './world.ts';

const SMALL = { capacity: 65_536 } as const;
const KIB = 'x'.repeat(1_000);

describe('sending to a queue', () => {
  it('delivers a copy of the body with its key, id, time and attempt', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      const body = { list: [1, 'é'], bytes: Uint8Array.of(1, 2) };
      const sentAtMs = Math.round(ring.environment.wallMs());
      const sent = jobs.send(body, { key: 'k', id: 'first' });
      body.list.push('changed later');
      expect(await sent).to.equal('stored');
      const seen: Message[] = [];
      jobs.work(message => seen.push(message));
      expect(await drained(sim, jobs)).to.include({ done: 1 });
      const expected = { list: [1, 'é'], bytes: Uint8Array.of(1, 2) };
      expect(seen).to.deep.equal([
        { body: expected, id: 'first', key: 'k', subject: '', sentAtMs, attempt: 1 },
      ]);
    }));

  it('refuses bad arguments, and stores nothing', () =>
    withTabs(1, async ([ring]) => {
      const jobs = queue<unknown>(ring, 'jobs');
      const cyclic: unknown[] = [];
      cyclic.push(cyclic);
      const send = jobs.send.bind(jobs) as (body: unknown, options?: unknown) => Promise<unknown>;
      const bodies = [undefined, NaN, new Date(), { a: () => 1 }, '\ud800', cyclic, KIB.repeat(33)];
      const options = [null, { id: '' }, { key: 7 }, { key: KIB }, { delayMs: -1 }, { signal: 1 }];
      const calls = [
        ...bodies.map(body => () => send(body)),
        ...options.map(one => () => send(1, one)),
        ...[{ lanes: 17 }, { lanes: 1.5 }, { capacity: 10 }, { attempts: 0 }].map(
          one => () => queue(ring, 'other', one),
        ),
        () => queue(ring, ''),
        () => queue(ring, 'topic:a/b'),
        () => queue(Promise.resolve(ring) as never, 'jobs'),
        () => jobs.in(ring as never),
        () => jobs.work('handler' as never),
        () => jobs.work(ignore, { concurrency: 0 }),
        () => topic(ring, 'alerts').publish('', 1),
      ];
      for (const [i, call] of calls.entries()) {
        expect(await codeOf(call), `call ${i}`).to.equal('invalid-argument');
      }
      expect(await jobs.stats()).to.include({ waiting: 0 });
    }));

  it('keeps the number of lanes, and loses nothing that was sent with another one', () =>
    withTabs(1, async ([ring], sim) => {
      await queue(ring, 'jobs', { lanes: 2 }).ready();
      expect((await queue(ring, 'jobs').stats()).lanes).to.have.length(2);
      const wrong = queue(ring, 'jobs', { lanes: 8 });
      await ring.transaction(tx => range(20).map(i => wrong.in(tx).send(i, { key: `k${i}` })));
      expect(await codeOf(wrong.send(1))).to.equal('mismatch');
      expect(await codeOf(ring.transaction(tx => wrong.in(tx).send(1)))).to.equal('mismatch');
      queue(ring, 'jobs').work(ignore);
      expect(await drained(sim, queue(ring, 'jobs'))).to.include({ done: 20 });
    }));

  it('stores the messages of all senders in few commits', () =>
    withTabs(4, async (rings, sim) => {
      const jobs = queue(rings[0], 'jobs');
      await consuming(sim, jobs.work(ignore));
      await Promise.all(rings.map(ring => queue(ring, 'jobs').send(0)));
      const writesOf = () => rings.map(ring => ring.metrics().calls.normal.writes.started);
      const before = writesOf();
      await Promise.all(rings.flatMap(ring => range(250).map(i => queue(ring, 'jobs').send(i))));
      const [consumer, ...senders] = writesOf().map((count, i) => count - before[i]!);
      expect(senders).to.deep.equal([0, 0, 0]);
      expect(consumer).to.be.within(1, 3);
      expect(await drained(sim, jobs)).to.include({ done: 1_004 });
    }));

  it('carries messages of the largest size, with and without a consumer', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'é'.repeat(128));
      const options = (i: number) => ({ key: 'k'.repeat(256), id: String(i).repeat(256) });
      const send = (i: number) => jobs.send(new Uint8Array(32_765), options(i));
      await Promise.all([0, 1, 2].map(send));
      await consuming(sim, jobs.work(ignore));
      await sim.sleep(1_000);
      await Promise.all([3, 4, 5].map(send));
      await Promise.all(range(300).map(i => jobs.send(KIB.repeat(i % 3))));
      expect(await drained(sim, jobs)).to.include({ done: 306 });
      expect(await codeOf(jobs.send(new Uint8Array(32_766)))).to.equal('invalid-argument');
    }));

  it('stores an id once: in one batch, in a transaction, from another tab and after a reload', () =>
    withTabs(3, async ([a, b, c], sim) => {
      const send = (ring: typeof a) => queue(ring, 'jobs', { lanes: 4 }).send(1, { id: 'click' });
      const results = await Promise.all([a, a, b].map(send));
      expect(results.sort()).to.deep.equal(['duplicate', 'duplicate', 'stored']);
      const jobs = queue(c, 'jobs', { lanes: 4 });
      jobs.work(ignore);
      await drained(sim, jobs);
      expect(await send(await sim.reload(a))).to.equal('duplicate');
      const inTransaction = await c.transaction(tx =>
        Promise.all(['click', 'new', 'new'].map(id => jobs.in(tx).send(1, { id }))),
      );
      expect(inTransaction).to.deep.equal(['duplicate', 'stored', 'duplicate']);
      expect(await drained(sim, jobs)).to.include({ done: 2 });
    }));

  it('continues under a new name when its row has been removed', () =>
    withTabs(2, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      await consuming(sim, jobs.work(ignore));
      await jobs.send(1);
      const lane = ring.partition(partitionOf('jobs', 0));
      const [[sortKey, row]] = (await lane.range({ prefix: 'p/' })).entries as [[string, object]];
      await drained(sim, jobs);
      await lane.put(sortKey, {
        ...row,
        atMs: ring.environment.wallMs() - 25 * 3_600_000,
      });
      await sim.sleep(61_000);
      expect(await lane.get(sortKey)).to.equal(undefined);
      expect(await jobs.send(2)).to.equal('stored');
      expect(await drained(sim, jobs)).to.include({ done: 2 });
    }));

  it('stores what a transaction sends only if it commits, and keeps the order', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs', { lanes: 4 });
      const failing = ring.transaction(tx => {
        jobs.in(tx).send(-1, { key: 'k' });
        throw new Error('no');
      });
      expect(await codeOf(failing)).to.be.an('error');
      await ring.transaction(tx => range(3).map(i => jobs.in(tx).send(i, { key: 'k' })));
      const seen: number[] = [];
      jobs.work(({ body }) => seen.push(body));
      for (let i = 3; i < 80; i++) await ring.transaction(tx => jobs.in(tx).send(i, { key: 'k' }));
      await drained(sim, jobs);
      expect(seen).to.deep.equal(range(80));
    }));

  it('stores what a method of an object sends, with its state or not at all', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs');
      class Till extends RingObject<{ count: number }> {
        static type = 'till';
        static create = () => ({ count: 0 });
        sell(shouldFail: boolean): void {
          jobs.in(this.tx).send(++this.state.count, { key: 'till' });
          if (shouldFail) throw new Error('no');
        }
      }
      const till = objects(ring, { classes: [Till] }).get(Till, 'first');
      await Promise.allSettled([false, true, false].map(shouldFail => till.sell(shouldFail)));
      const seen: number[] = [];
      jobs.work(({ body }) => seen.push(body));
      await drained(sim, jobs);
      expect(seen).to.deep.equal([1, 2]);
    }));

  for (const hasConsumer of [false, true]) {
    it(`drops at half the capacity and waits at the full one (consumer: ${hasConsumer})`, () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue(ring, 'jobs', SMALL);
        await jobs.pause();
        if (hasConsumer) {
          await consuming(sim, jobs.work(ignore));
        }
        const fill = async (isDroppable: boolean): Promise<unknown[]> => {
          for (let count = 0; ; count++) {
            const sending = jobs.send(KIB, { isDroppable, timeoutMs: 2_000 });
            const result: unknown = await sending.catch(() => codeOf(sending));
            if (result !== 'stored') return [count, result];
          }
        };
        const [[half, dropped], [rest, refused]] = [await fill(true), await fill(false)];
        expect([dropped, refused]).to.deep.equal(['dropped', 'busy']);
        expect(half).to.be.within(28, 34);
        expect(rest).to.be.within(27, 34);
        const inTransaction = (isDroppable: boolean) =>
          ring.transaction(tx => jobs.in(tx).send(1, { isDroppable }));
        expect(await inTransaction(true)).to.equal('dropped');
        expect(await codeOf(inTransaction(false))).to.equal('busy');

        const waiting = jobs.send('last');
        await sim.sleep(3_000);
        await jobs.resume();
        if (!hasConsumer) jobs.work(ignore);
        expect(await waiting).to.equal('stored');
        expect(await drained(sim, jobs)).to.include({ done: Number(half) + Number(rest) + 1 });
      }));
  }

  long(it)('counts a lane of 5,000 segments as full', () =>
    withTabs(1, async ([ring]) => {
      const jobs = queue(ring, 'jobs');
      const row = { lineage: ring.lineage.id, messages: [{ body: 0, atMs: 0 }] };
      for (const sender of range(20)) {
        await ring.transaction(tx => {
          const lane = tx.partition(partitionOf('jobs', 0));
          for (const i of range(250)) {
            lane.put(`s/t${sender}/${String(i + 1).padStart(16, '0')}`, row);
          }
        });
      }
      expect(await codeOf(jobs.send(1, { timeoutMs: 1_000 }))).to.equal('busy');
    }),
  );

  it('refuses at once when 10,000 messages wait in the tab', () =>
    withTabs(1, async ([ring]) => {
      const [one, other] = [queue(ring, 'one'), queue(ring, 'other')];
      const sends = range(10_000).map(i => one.send(i));
      const [refused, droppable] = [codeOf(other.send(1)), other.send(1, { isDroppable: true })];
      expect([await refused, await droppable]).to.deep.equal(['busy', 'dropped']);
      await Promise.all(sends);
      expect(await other.send(1)).to.equal('stored');
    }));

  it('does not store a message that is aborted while it waits, and rejects after leave', () =>
    withTabs(1, async ([ring]) => {
      const jobs = queue(ring, 'jobs');
      const controller = new AbortController();
      const sends = [codeOf(jobs.send(1, { signal: controller.signal })), jobs.send(2)];
      controller.abort();
      expect(await Promise.all(sends)).to.deep.equal(['aborted', 'stored']);
      expect(await jobs.stats()).to.include({ waiting: 1 });
      const consumer = jobs.work(ignore);
      await ring.leave();
      await consumer.stopped;
      expect(await codeOf(jobs.send(3))).to.equal('left');
    }));
});
