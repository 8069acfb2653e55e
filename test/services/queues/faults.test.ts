import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { queue, type Message } from '../../../src/services/queues/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { long } from '../../support/scale.ts';
import { CONTINUING, FORKING, SPREAD, untilWhole } from '../../support/world.ts';
import {
  append,
  codeOf,
  consuming,
  drained,
  forever,
  ignore,
  range,
  until,
  withTabs,
} from './world.ts';

describe('queues among several tabs', () => {
  it('spread their lanes evenly, and hand them over without a repetition', () =>
    withTabs(3, async ([a, b, c], sim) => {
      const seen: number[] = [];
      const jobsOf = (ring: Tabring) => queue<number>(ring, 'jobs', { lanes: 6 });
      const consume = (ring: Tabring) =>
        jobsOf(ring).work(({ body }) => sim.sleep(100).then(() => seen.push(body)));
      await Promise.all(range(120).map(i => jobsOf(a).send(i, { key: `k${i % 30}` })));
      const consumers = [await consuming(sim, consume(a)), consume(b), consume(c)];
      const spread = () => consumers.map(({ lanes }) => lanes.length).join();
      await until(sim, () => spread() === '2,2,2');
      await consumers[0]!.stop();
      await until(sim, () => spread() === '0,3,3');
      await drained(sim, jobsOf(a));
      expect(seen.sort((x, y) => x - y)).to.deep.equal(range(120));
    }));

  it('replace a consumer whose tab has reloaded without a handler', () =>
    withTabs(3, async ([a, b], sim) => {
      await consuming(sim, queue(b, 'jobs').work(ignore));
      await sim.reload(b);
      await queue(a, 'jobs').send(1);
      queue(a, 'jobs').work(ignore);
      expect(await drained(sim, queue(a, 'jobs'))).to.include({ done: 1 });
    }));

  it('tell a handler that its lane is lost, and repeat the message with the same id', () =>
    withTabs(4, async ([a, b], sim) => {
      const runs: { id: string; signal: AbortSignal }[] = [];
      const consume = (ring: Tabring) =>
        queue(ring, 'jobs').work(
          ({ id }, { signal }) => runs.push({ id, signal }) === 1 && forever(),
        );
      await consuming(sim, consume(b));
      consume(a);
      await queue(a, 'jobs').send(1);
      await until(sim, () => runs.length === 1);
      sim.partition([[b.id]]);
      await until(sim, () => runs.length === 2);
      sim.heal();
      await until(sim, () => runs[0]!.signal.aborted);
      expect(runs[0]!.signal.reason).not.to.include({ code: 'timeout' });
      expect(runs[1]!.id).to.equal(runs[0]!.id);
    }));

  for (const kind of ['work', 'transact'] as const) {
    it(`make a dead letter of a message that kills its tab, and of no other (${kind})`, () =>
      withTabs(1, async ([first], sim) => {
        const jobsOf = (ring: Tabring) => queue<number>(ring, 'jobs', { attempts: 2, lanes: 2 });
        await Promise.all(range(60).map(i => jobsOf(first).send(i, { key: `k${i % 7}` })));
        let [ring, killCount] = [first, 0];
        for (let isDone = false; !isDone;) {
          const tab = ring;
          const handler = ({ body }: Message<number>) => {
            if (body === 20 && sim.isOpen(tab)) sim.crash(tab);
            return !sim.isOpen(tab) && forever();
          };
          jobsOf(tab)[kind](handler, { concurrency: 4, onFailure: ignore });
          await sim.sleep(5_000);
          isDone = sim.isOpen(tab);
          if (!isDone) ring = await sim.reload(tab);
          expect((killCount += Number(!isDone))).to.be.below(10);
        }
        expect(await drained(sim, jobsOf(ring))).to.include({ done: 59, dead: 1 });
        const [letter] = await jobsOf(ring).dead.list();
        expect([letter!.message.body, letter!.error.code]).to.deep.equal([20, 'crashed']);
      }));
  }

  long(it)('send messages without a key past a lane that has no majority', () =>
    withTabs(
      6,
      async ([a, ...others], sim) => {
        const jobs = queue(a, 'jobs', { lanes: 8 });
        await jobs.ready();
        await untilWhole(sim);
        sim.partition([others.slice(0, 2).map(({ id }) => id)]);
        const keyed = range(16).map(i => codeOf(jobs.send(i, { key: `k${i}` })));
        const loose: Promise<unknown>[] = [];
        for (const i of range(16)) {
          loose.push(jobs.send(i));
          await sim.sleep(100);
        }
        expect(new Set(await Promise.all(loose))).to.deep.equal(new Set(['stored']));
        expect(await Promise.all(keyed))
          .to.include('no error')
          .and.to.include('no-majority');
      },
      { degree: 3, slotCount: 16, join: SPREAD },
    ),
  );
});

describe('queues in two networks', () => {
  const logging = (ring: Tabring) =>
    queue<string>(ring, 'jobs').transact(({ body }, tx) => append(tx, `log ${body}`, ring.id));
  const runsOf = (ring: Tabring, bodies: readonly string[]) =>
    Promise.all(bodies.map(async body => (await ring.get<unknown[]>(`log ${body}`))?.length));

  it('only send while they continue without a majority, and catch up afterwards', () =>
    withTabs(
      4,
      async ([a, b], sim) => {
        const jobs = queue<string>(a, 'jobs');
        const consumer = await consuming(sim, logging(a));
        await jobs.send('before', { delayMs: 5_000 });
        await sim.sleep(500);
        logging(b);
        sim.partition([[a.id]]);
        const unsettled = codeOf(jobs.send('unsettled', { timeoutMs: 60_000 }));
        await sim.sleep(15_000);
        await a.continueWithout();
        expect(await unsettled).to.equal('outcome-unknown');
        expect(await jobs.send('apart')).to.equal('stored');
        await sim.sleep(3_000);
        expect([consumer.lanes, await runsOf(a, ['before'])]).to.deep.equal([[], [undefined]]);
        expect(await codeOf(jobs.purge())).to.equal('no-majority');
        sim.heal();
        await until(sim, () => !a.lineage.isContinuation);
        await jobs.send('after');
        expect(await drained(sim, jobs)).to.include({ done: 4 });
        const bodies = ['before', 'unsettled', 'apart', 'after'];
        expect(await runsOf(b, bodies)).to.deep.equal([1, 1, 1, 1]);
      },
      { join: CONTINUING },
    ));

  it('merge with what each has half done, waiting and delayed', async () => {
    const sim = new Simulation({ seed: 1, slotCount: 16, hasManyFounders: true });
    await sim.drive(async () => {
      const a = await sim.join(FORKING);
      const tab = sim.addPeer();
      sim.partition([[a.id], [tab.id]]);
      const b = await sim.join(FORKING, { tab });
      expect(a.lineage.id).not.to.equal(b.lineage.id);
      const bodies = ['a', 'b'].flatMap(side => range(6).map(i => side + i));
      for (const [side, ring] of [a, b].entries()) {
        const jobs = queue<string>(ring, 'jobs');
        const own = bodies.slice(6 * side, 6 * side + 6);
        await Promise.all(own.map((body, i) => jobs.send(body, { delayMs: i === 0 ? 8_000 : 0 })));
        const half = jobs.transact(({ body }, tx) => {
          void half.stop();
          return append(tx, `log ${body}`, ring.id);
        });
        await half.stopped;
        expect(await jobs.stats()).to.include({ done: 1, waiting: 5 });
      }
      logging(a);
      sim.heal();
      await until(sim, () => a.lineage.id === b.lineage.id);
      await queue(b, 'jobs').send('after');
      expect(await drained(sim, queue(b, 'jobs'))).to.include({ done: 13 });
      expect(await runsOf(a, bodies)).to.deep.equal(bodies.map(() => 1));
    });
  });
});
