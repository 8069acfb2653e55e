import { expect } from 'chai';
import { TabringError } from '../../../src/index.ts';
import {
  refTo,
  type Fault,
  type ObjectsError,
  type Space,
} from '../../../src/services/objects/index.ts';
import { PLACES } from '../../../src/services/objects/rows.ts';
import { long } from '../../support/scale.ts';
import { CALLING, Counter, HOSTING, Log } from './classes.ts';
import { codeOf, countCommits, failureOf, inWorld, replicated } from './world.ts';

const A = refTo(Counter, 'a');
const inZone = (zone: string) => ({ ...HOSTING, offer: { zone } });
const hostOf = async (space: Space, ref = A): Promise<unknown> => (await space.inspect(ref)).host;

/** Wraps the next batch that the tab sends. */
function onNextBatch(
  { ring }: Space,
  wrap: (send: () => Promise<unknown>) => Promise<unknown>,
): void {
  const remove = ring.intercept({
    request({ direction, payload }, next) {
      if (direction !== 'out' || (payload as { kind?: string }).kind !== 'batch') return next();
      remove();
      return wrap(async () => next()) as never;
    },
  });
}

const lost = (): Promise<never> => Promise.reject(new TabringError('outcome-unknown', 'lost'));

describe('hosts', () => {
  it('that were deposed commit nothing, and give no stale error', () =>
    inWorld([HOSTING, HOSTING, CALLING], async ([old, next, caller]) => {
      await old.get(A).add(1);
      await caller.get(A).add(1);
      await next.move(A, next.ring.id);
      await next.get(A).add(10);
      expect(await caller.get(A).take(5)).to.equal(5);
      await next.ring.transaction(tx => next.in(tx, A).add(1));
      await caller.ring.transaction(tx => caller.in(tx, A).add(1));
      expect(await old.get(A).add(1)).to.equal(10);
      expect(old.hosted()).to.deep.equal([]);
    }));

  it('answer only after the commit', () =>
    inWorld([HOSTING, CALLING], async ([host, caller]) => {
      await host.get(A).add(1);
      await caller.get(A).add(1);
      await caller.ring.transaction(tx => caller.in(tx, A).add(10));
      expect(await caller.get(A).add(1)).to.equal(13);
    }));

  it('run a batch once although its commit seemed to fail', () =>
    inWorld([HOSTING, CALLING], async ([{ ring }, caller]) => {
      await caller.get(A).add(1);
      const commit = ring.commit.bind(ring);
      ring.commit = (work, options) => {
        ring.commit = commit;
        return commit(work, options).then(lost);
      };
      expect(await Promise.all([caller.get(A).add(1), caller.get(A).add(1)])).to.deep.equal([2, 3]);
      expect(await caller.get(A).value()).to.equal(3);
    }));

  it('run a batch once although its caller was frozen', () =>
    replicated([HOSTING, CALLING, CALLING], async ([, caller], { sim }) => {
      await caller.get(A).add(1);
      onNextBatch(caller, async send => {
        await send();
        sim.freeze(caller.ring, 1_000);
        await sim.sleep(3_000);
        return lost();
      });
      expect(await caller.get(A).add(1)).to.equal(2);
    }));

  it('refuse a batch whose row they have forgotten', () =>
    inWorld([HOSTING, CALLING, CALLING], async ([host, caller, idle], world) => {
      await idle.get(A).add(1);
      onNextBatch(caller, async send => {
        await send();
        world.skippedMs = 2 * 3_600_000;
        await host.get(A).add(0);
        await world.sim.sleep(2_000);
        return lost();
      });
      const error = (await failureOf(caller.get(A).add(1))) as ObjectsError;
      expect([error.code, await error.settled]).to.deep.equal([
        'outcome-unknown',
        { status: 'unknown' },
      ]);
      expect([await idle.get(A).add(1), await caller.get(A).add(1)]).to.deep.equal([3, 4]);
    }));

  it('fail only the call that finds a partition full', () =>
    inWorld([HOSTING], async ([space]) => {
      const commit = space.ring.commit.bind(space.ring);
      space.ring.commit = (work, options) =>
        commit(async tx => {
          const result = await work(tx);
          const { entries } = await tx.partition(PLACES.due('log')).range({ prefix: 'work' });
          if (entries.length > 0) throw new TabringError('busy', 'the partition is full');
          return result;
        }, options);
      const log = space.get(Log, 'a');
      const replies = [
        log.write('one'),
        codeOf(log.remind(1_000)),
        log.write('two'),
        space.get(A).add(1),
      ];
      expect(await Promise.all(replies)).to.deep.equal([1, 'busy', 2, 1]);
    }));

  it('run a method again that the ring has failed outside its transaction', () =>
    inWorld([{}], async ([space]) => {
      let failures = 2;
      class Unlucky extends Counter {
        override add(amount: number): number {
          if (failures-- > 0) throw new TabringError('outcome-unknown', 'this peer restarted');
          return super.add(amount);
        }
      }
      space.register(Unlucky);
      expect(await space.get(A).add(1)).to.equal(1);
      failures = Infinity;
      expect(await codeOf(space.get(A).add(1))).to.equal('timeout');
      expect(await space.get(A).take(1)).to.equal(1);
    }));

  long(it)('keep the replies of the last 2,000 ids', () =>
    inWorld([HOSTING], async ([space], world) => {
      const add = (i: number): Promise<number> => space.with(A, { id: `id ${i}` }).add(1);
      await Promise.all(Array.from({ length: 2_520 }, (_, i) => add(i)));
      const rows = space.ring.partition(PLACES.object(A));
      await world.until(async () => (await rows.size()).rows < 2_100);
      expect([await add(600), await add(0)]).to.deep.equal([601, 2_521]);
    }),
  );

  it('settle calls whose outcome is unknown', () =>
    inWorld([HOSTING, CALLING], async ([, caller], { sim }) => {
      const hasty = caller.with(A, { timeoutMs: 1_000 });
      await caller.get(A).add(1);
      for (const [isSent, settlement] of [
        [true, { status: 'fulfilled', value: 2 }],
        [false, { status: 'cancelled' }],
      ] as const) {
        let late: Promise<unknown> = Promise.resolve();
        onNextBatch(caller, async send => {
          if (isSent) await send();
          await (late = sim.sleep(1_500));
          return lost();
        });
        const first = failureOf(hasty.add(1));
        await sim.sleep(500);
        const behind = codeOf(caller.get(A).add(100));
        const error = (await first) as ObjectsError;
        expect([error.code, await behind, await error.settled]).to.deep.equal([
          'outcome-unknown',
          'not-run',
          settlement,
        ]);
        await late;
      }
      expect(await caller.get(A).add(1)).to.equal(3);
      expect(await codeOf(caller.with(A, { signal: AbortSignal.abort() }).add(1))).to.equal(
        'aborted',
      );
    }));

  it('refuse a batch that arrives after it was cancelled or overtaken', () =>
    inWorld([HOSTING, CALLING], async ([host, caller], { sim }) => {
      await caller.get(A).add(1);
      const held: unknown[] = [];
      const remove = caller.ring.intercept({
        request: ({ payload }, next) =>
          (payload as { kind: string }).kind === 'batch' && held.push(payload) ? lost() : next(),
      });
      const error = (await failureOf(caller.with(A, { timeoutMs: 300 }).add(100))) as ObjectsError;
      expect(await error.settled).to.deep.equal({ status: 'cancelled' });
      remove();
      for (const expected of [2, 3]) {
        await caller.ring.request(host.ring.id, held[0] as null, { handler: 'tabring/objects/1' });
        await sim.sleep(100);
        expect(await caller.get(A).add(1)).to.equal(expected);
      }
    }));

  it('are replaced when they crash or stall', () =>
    replicated(
      [HOSTING, HOSTING, HOSTING, CALLING],
      async ([first, second, third, caller], { sim }) => {
        await first.get(A).add(0);
        await caller.get(A).add(1);
        const calls = Array.from({ length: 5 }, () => caller.get(A).add(1));
        sim.crash(first.ring);
        expect(await Promise.all(calls)).to.deep.equal([2, 3, 4, 5, 6]);
        await caller.move(A, second.ring.id);
        second.ring.commit = () => new Promise(() => undefined);
        const startMs = sim.nowMs;
        expect(await third.get(A).add(1)).to.equal(7);
        expect(sim.nowMs - startMs).to.be.within(6_000, 8_000);
        expect(await hostOf(caller)).to.equal(third.ring.id);
      },
    ));

  it('lose mobile objects to callers, unless they are pinned', () =>
    inWorld([HOSTING, HOSTING], async ([one, two]) => {
      await one.get(A).add(1);
      await one.setPlacement(A, 'mobile');
      const commits = countCommits(two);
      await two.get(A).add(1);
      expect([await hostOf(one), commits.count]).to.deep.equal([two.ring.id, 1]);
      await Promise.all(
        [one, two].map(async space => {
          for (let i = 0; i < 5; i++) await space.get(A).add(1);
        }),
      );
      await two.get(A).add(1);
      await one.pin(A);
      expect(await one.get(A).add(1)).to.equal(14);
      expect(await codeOf(one.move(A, one.ring.id))).to.equal('pinned');
      expect(await hostOf(one)).to.equal(two.ring.id);
      await one.unpin(A);
      await one.move(A, one.ring.id);
      expect(await hostOf(two)).to.equal(one.ring.id);
    }));

  it('are found by their offers', () =>
    inWorld([inZone('a'), inZone('b'), CALLING], async ([a, b, caller], { sim }) => {
      class Picky extends Counter {
        static override type = 'picky';
        static needs = { zone: ['b', 'c'] };
      }
      for (const space of [a, b, caller]) space.register(Picky);
      await a.get(Picky, 'p').add(1);
      expect(await hostOf(a, refTo(Picky, 'p'))).to.equal(b.ring.id);
      expect(await codeOf(a.move(refTo(Picky, 'p'), a.ring.id))).to.equal('no-host');
      expect((await caller.find(Counter)).map(({ peer, load }) => [peer, load])).to.deep.equal([
        [a.ring.id, 0],
        [b.ring.id, 1],
      ]);
      expect(await caller.find(Counter, { zone: 'b' })).to.deep.equal([
        { peer: b.ring.id, attributes: { zone: 'b' }, version: 1, load: 1 },
      ]);
      await b.create(A, { balance: true });
      expect(await hostOf(b)).to.equal(a.ring.id);
      await sim.sleep(1_000);
      expect(await b.withdraw()).to.deep.equal({ moved: 0, kept: 1 });
      b.restore();
      expect(await a.withdraw()).to.deep.equal({ moved: 1, kept: 0 });
      await a.get(Counter, 'new').add(1);
      expect([a.hosted().length, b.hosted().length]).to.deep.equal([0, 3]);
    }));
});

describe('closing a space', () => {
  it('ends its waiting calls at once, and those of its variables and dead letters', () =>
    inWorld([CALLING], async ([space], { sim }) => {
      const [variable, letters] = [space.variable('a'), space.deadLetters(Log)];
      const waiting = [space.create(A), variable.value()].map(codeOf);
      await sim.sleep(10_000);
      const closedMs = sim.nowMs;
      void space.close();
      const later = [variable.bind(1), letters.list()].map(codeOf);
      expect([...new Set(await Promise.all([...waiting, ...later]))]).to.deep.equal(['closed']);
      expect(sim.nowMs).to.equal(closedMs);
    }));
});

describe('watching', () => {
  it('reports states, events and faults', () =>
    inWorld([HOSTING, CALLING], async ([host, space], world) => {
      const [counts, events, faults]: [number[], unknown[], Fault[]] = [[], [], []];
      const counter = space.get(A);
      space.watch(counter, {
        change: ({ state }) => counts.at(-1) === state.count || counts.push(state.count),
        event: event => events.push(event),
        fault: fault => faults.push(fault),
      });
      await world.until(() => counts.length === 1);
      await counter.add(2);
      await Promise.allSettled([
        counter.shout('one'),
        counter.shout('never', true),
        counter.shout('two'),
      ]);
      await world.until(() => events.length === 2);
      await host.close();
      const startMs = world.sim.nowMs;
      expect(await space.with(counter, { consistency: 'local' }).value()).to.equal(2);
      expect(world.sim.nowMs).to.equal(startMs);
      expect(await codeOf(space.with(counter, { timeoutMs: 3_000 }).add(1))).to.equal('no-host');
      expect(await counter.value()).to.equal(2);
      expect(await codeOf(host.get(Log, 'a').write('x'))).to.equal('closed');
      world.spaceOn(host.ring, HOSTING);
      await world.until(() => faults.length === 3);
      await counter.end();
      await world.until(() => faults.length === 4);
      expect({ counts, events, faults }).to.deep.equal({
        counts: [0, 2, 0],
        events: ['one', 'two'],
        faults: ['ok', 'no-host', 'ok', 'deleted'],
      });
      const last: Fault[] = [];
      const watch = (): unknown =>
        space.watch(refTo(Log, 'a'), { fault: fault => last.push(fault) });
      watch();
      await space.ring.leave();
      watch();
      await world.sim.sleep(0);
      expect(last.slice(-2)).to.deep.equal(['unreachable', 'unreachable']);
    }));
});
