import { expect } from 'chai';
import { queue, type WorkContext } from '../../../src/services/queues/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { codeOf, drained, forever, ignore, range, until, withTabs, type Rings } from './world.ts';

describe('a handler that outlasts its timeout', () => {
  for (const kind of ['work', 'transact'] as const) {
    it(`has failed, and keeps its key until it ends (${kind})`, () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<number>(ring, 'jobs', { attempts: 2, retryDelayMs: 10 });
        await Promise.all([0, 5_000, 0].map(ms => jobs.send(ms, { key: 'k' })));
        let [running, most] = [0, 0];
        const handler = async ({ body }: { body: number }): Promise<void> => {
          most = Math.max(most, ++running);
          await sim.sleep(body);
          running -= 1;
        };
        jobs[kind](handler, { timeoutMs: 1_000, concurrency: 4, onFailure: ignore });
        expect(await drained(sim, jobs)).to.include({ done: 2, dead: 1 });
        expect([most, (await jobs.dead.list())[0]!.error.code]).to.deep.equal([1, 'timeout']);
      }));

    it(`is given up after the limit, and fails no other (${kind})`, () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<number>(ring, 'jobs', { attempts: 1 });
        await Promise.all(range(8).map(i => jobs.send(i)));
        const [startsMs, failuresMs] = [[] as number[], [] as number[]];
        const onFailure = () => failuresMs.push(sim.nowMs);
        const handler = ({ body }: { body: number }) =>
          body === 5 && startsMs.push(sim.nowMs) && forever();
        jobs[kind](handler, { timeoutMs: 500, onFailure });
        // In a batch of transactions the handler hangs twice, because only the first of a batch is blamed.
        await sim.sleep(kind === 'work' ? 60_000 : 120_000);
        expect(await drained(sim, jobs)).to.include({ done: 7, dead: 1 });
        expect(failuresMs[0]! - startsMs.at(-1)!).to.be.closeTo(60_500, 300);
        const [letter] = await jobs.dead.list();
        expect([letter!.message.body, letter!.error.code]).to.deep.equal([5, 'timeout']);
      }));
  }

  it('keeps its slot, also after its lane was lost, while its signal has fired', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<number>(ring, 'jobs', { attempts: 1 });
      const runs: { startMs: number; signal: AbortSignal }[] = [];
      await jobs.send(10_000);
      jobs.work(
        ({ body }, { signal }) => runs.push({ startMs: sim.nowMs, signal }) && sim.sleep(body),
        { timeoutMs: 1_000 },
      );
      await sim.sleep(2_000);
      expect(runs[0]!.signal.reason).to.include({ code: 'timeout' });
      await jobs.purge();
      await jobs.send(0);
      await until(sim, () => runs.length === 2);
      expect(runs[1]!.startMs - runs[0]!.startMs).to.be.within(10_000, 11_000);
    }));

  it('can extend the timeout while it has time left, and cannot shorten it', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue<string>(ring, 'jobs', { attempts: 1 });
      const steps: Record<string, (context: WorkContext) => Promise<void>> = {
        async often({ extend }) {
          for (let i = 0; i < 5; i++) await sim.sleep(700).then(() => extend());
        },
        async once({ extend }) {
          extend(5_000);
          extend(1);
          expect(await codeOf(() => extend(-1))).to.equal('invalid-argument');
          await sim.sleep(4_000);
        },
        async short({ extend }) {
          extend(2_000);
          await sim.sleep(4_000);
        },
        late: ({ extend }) => sim.sleep(1_500).then(() => extend(9_000)),
      };
      for (const name of Object.keys(steps)) await jobs.send(name);
      jobs.work(({ body }, context) => steps[body]!(context), {
        timeoutMs: 1_000,
        onFailure: ignore,
      });
      expect(await drained(sim, jobs)).to.include({ done: 2 });
      expect((await jobs.dead.list()).map(({ error }) => error.message)).to.deep.equal([
        'the handler did not finish within 2000 ms',
        'the handler did not finish within 1000 ms',
      ]);
    }));
});

describe('a transact handler whose reads keep changing', () => {
  for (const [handlerMs, options] of [
    [7_000, {}],
    [12_000, {}],
    [7_000, { timeoutMs: 30_000 }],
  ] as const) {
    it(`lets other messages pass, and ends as a dead letter (${handlerMs} ms, ${JSON.stringify(options)})`, () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<number>(ring, 'jobs');
        const reports: Error[] = [];
        jobs.transact(
          async ({ body }, tx) => {
            const counter = (await tx.get('counter')) ?? 0;
            await sim.sleep(body);
            tx.put(`report/${body}`, counter);
          },
          { ...options, onError: error => reports.push(error as Error) },
        );
        await jobs.send(handlerMs);
        await jobs.send(0);

        for (const i of range(400)) {
          await ring.put('counter', i);
          await sim.sleep(3_000);
          if (i === 30) expect(await jobs.stats()).to.include({ done: 1 });
        }

        expect(await jobs.stats()).to.include({ done: 1, dead: 1 });
        expect(reports).to.have.length(1);
        expect(reports[0]).to.include({ code: 'dead-letter' });
        expect(reports[0]!.message).to.contain('conflicted');
        expect(reports[0]!.cause).to.include({ code: 'conflict' });
      }));
  }

  it('commits in its first attempt after a single conflict, however long it takes', () =>
    withTabs(1, async ([ring], sim) => {
      const jobs = queue(ring, 'jobs');
      const attempts: number[] = [];
      jobs.transact(async ({ attempt }, tx) => {
        attempts.push(attempt);
        await tx.get('counter');
        await sim.sleep(45_000);
      });
      await jobs.send(0);
      await until(sim, () => attempts.length === 1);
      await sim.sleep(1_000);
      await ring.put('counter', 1);

      await sim.sleep(100_000);
      expect(await jobs.stats()).to.include({ done: 1 });
      expect(attempts).to.deep.equal([1, 1]);
    }));
});

describe('a handler that hangs', () => {
  for (const kind of ['work', 'transact'] as const) {
    for (const isClosed of [false, true]) {
      const title = `(${kind}${isClosed ? ', closed' : ''})`;
      const hang = async ([one, two]: Rings, sim: Simulation) => {
        const jobs = queue<string>(one, 'jobs');
        const bodies: string[] = [];
        const handler = ({ body }: { body: string }) =>
          bodies.push(body) && body === 'hang' && forever();
        const consumer = jobs[kind](handler);
        await jobs.send('hang');
        await until(sim, () => bodies.length === 1);

        queue<string>(two, 'jobs')[kind](handler);
        await sim.sleep(5_000);
        if (isClosed) await consumer.close();
        return { jobs, bodies, handler };
      };

      it(`does not block the queue after purge ${title}`, () =>
        withTabs(2, async (rings, sim) => {
          const { jobs, bodies } = await hang(rings, sim);

          await jobs.purge();
          await jobs.send('next');
          // The interrupted handler of an open `work` consumer keeps its slot for five minutes.
          await sim.sleep(kind === 'work' && !isClosed ? 320_000 : 20_000);
          expect(bodies).to.deep.equal(['hang', 'next']);
        }));

      it(`does not block the queue after delete ${title}`, () =>
        withTabs(2, async (rings, sim) => {
          const { jobs, bodies, handler } = await hang(rings, sim);

          await jobs.delete();
          await jobs.send('next');
          jobs[kind](handler);
          await sim.sleep(20_000);
          expect(bodies).to.deep.equal(['hang', 'next']);
        }));
    }
  }
});

describe('a handler without a timeout', () => {
  for (const kind of ['work', 'transact'] as const) {
    it(`runs once however long it takes, and is reported once after ten minutes (${kind})`, () =>
      withTabs(1, async ([ring], sim) => {
        const jobs = queue<number>(ring, 'jobs');
        const [runs, reports] = [[] as number[], [] as unknown[]];
        const handler = async ({ body }: { body: number }): Promise<void> => {
          runs.push(body);
          await sim.sleep(body);
        };
        jobs[kind](handler, { onError: error => reports.push(error) });

        await jobs.send(40_000);
        await sim.sleep(50_000);
        expect([runs, reports]).to.deep.equal([[40_000], []]);

        await jobs.send(1_300_000);
        await sim.sleep(1_310_000);
        expect(await jobs.stats()).to.include({ done: 2, dead: 0 });
        expect(runs).to.deep.equal([40_000, 1_300_000]);
        expect(reports).to.have.length(1);
        expect(reports[0]).to.include({ code: 'slow-handler' });
      }));

    it(`keeps its lane while another tab stands by (${kind})`, () =>
      withTabs(2, async ([one, two], sim) => {
        let runCount = 0;
        const handler = async (): Promise<void> => {
          runCount += 1;
          await sim.sleep(70_000);
        };
        const jobs = queue(one, 'jobs', { lanes: 2 });
        jobs[kind](handler);
        await Promise.all(range(2).map(i => jobs.send(i, { key: 'film' })));
        await until(sim, () => runCount === 1);

        queue(two, 'jobs', { lanes: 2 })[kind](handler);
        await sim.sleep(140_000);
        expect(await drained(sim, jobs)).to.include({ done: 2, dead: 0 });
        expect(runCount).to.equal(2);
      }));
  }
});
