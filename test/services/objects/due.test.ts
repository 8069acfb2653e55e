import { expect } from 'chai';
import {
  refTo,
  RingObject,
  type Activation,
  type Space,
} from '../../../src/services/objects/index.ts';
import { PLACES } from '../../../src/services/objects/rows.ts';
import { CALLING, Counter, HOSTING, Log } from './classes.ts';
import { codeOf, countCommits, failureOf, inWorld, replicated } from './world.ts';

const DAY_MS = 24 * 3_600_000;

describe('posts', () => {
  it('run once and in order, or become dead letters', () =>
    inWorld([HOSTING, HOSTING], async ([one, two], world) => {
      const [a, b, desk] = [one.get(Log, 'a'), two.get(Log, 'b'), two.get(Log, 'desk')];
      const lines = (name: string): string[] =>
        Array.from({ length: 250 }, (_, i) => `${name}${i}`);
      await failureOf(a.tell(desk, ['regret']));
      await Promise.all([
        a.tell(desk, lines('a')),
        b.tell(desk, lines('b')),
        a.tell(desk, ['bad', 'a-last']),
      ]);
      await world.until(async () => (await one.inspect(desk)).backlog === 0);
      const written = await desk.lines();
      expect(written.filter(line => line.startsWith('a'))).to.deep.equal([...lines('a'), 'a-last']);
      expect(written.filter(line => !line.startsWith('a'))).to.deep.equal(lines('b'));

      const letters = one.deadLetters(Log);
      const [letter] = await letters.list();
      expect(letter).to.deep.include({
        target: refTo(Log, 'desk'),
        method: 'write',
        args: ['bad'],
      });
      expect(letter!.error.message).to.equal('a bad line');
      expect([await letters.retry(letter!.id), await letters.retry(letter!.id)]).to.deep.equal([
        true,
        false,
      ]);
      await world.until(async () => (await letters.list()).length === 1);
      await letters.discard((await letters.list())[0]!.id);
      expect(await letters.list()).to.deep.equal([]);
      expect(world.errors.splice(0).map(String)).to.deep.equal(Array(2).fill('Error: a bad line'));
    }));

  it('do not reach a later birth', () =>
    inWorld([HOSTING], async ([space], world) => {
      const old = space.take(Log, await space.ticket(refTo(Log, 'desk')));
      await space.delete(old);
      await space.get(Log, 'a').tell(old, ['late']);
      await world.until(async () => (await space.deadLetters(Log).list()).length === 1);
      expect((await space.deadLetters(Log).list())[0]!.error.code).to.equal('deleted');
      expect(await space.list(Log)).to.deep.equal([refTo(Log, 'a')]);
      expect(world.errors.splice(0).join()).to.equal('ObjectsError: log/desk was deleted');
    }));

  it('are limited for a call and for an object', () =>
    inWorld([HOSTING], async ([space]) => {
      const [a, desk] = [space.get(Log, 'a'), space.get(Log, 'desk')];
      await space.reconfigure(steps => steps.freeze(desk));
      const lines = Array.from({ length: 1_000 }, () => '');
      expect(await codeOf(a.tell(desk, [...lines, '']))).to.equal('too-large');
      for (let i = 0; i < 5; i++) await a.tell(desk, lines);
      expect(await codeOf(a.tell(desk, ['one more']))).to.equal('busy');
      expect((await space.inspect(desk)).backlog).to.equal(5_000);
    }));

  it('bind variables', () =>
    inWorld([HOSTING, CALLING], async ([one, two], world) => {
      const waiting = two.variable<number>('reply').value();
      await one.get(Log, 'a').tell(refTo(Log, 'desk'), ['line'], 'reply');
      expect(await two.get(Counter, 'c').add(waiting)).to.equal(1);
      await one.variable('reply').bind(1);
      expect(await codeOf(one.variable('reply').bind(2))).to.equal('already-bound');
      await one.get(Log, 'a').tell(refTo(Log, 'desk'), ['bad'], 'error');
      expect((await failureOf(two.variable('error').value())).message).to.equal('a bad line');
      await one.variable('reply').delete();
      await world.sim.sleep(200);
      expect(await codeOf(two.variable('reply').value({ timeoutMs: 500 }))).to.equal('timeout');
    }));

  it('that keep ending their hosts become dead letters', () =>
    inWorld([CALLING], async ([space], world) => {
      let host: Space;
      let endings = 0;
      class Fragile extends Log {
        override write(line: string): number {
          if (line !== 'poison') return super.write(line);
          endings += 1;
          void host.close();
          // A space that is closed could still commit, which a dead tab cannot.
          this.tx.put('ending', endings);
          return this.tx.abort(new Error('unreachable'));
        }
      }
      const ring = await world.join();
      const commit = ring.commit.bind(ring);
      ring.commit = (work, options) => {
        const before = endings;
        return commit(async tx => {
          const result = await Promise.resolve(work(tx)).catch(
            (error: unknown) => ({ error }) as never,
          );
          return endings > before ? new Promise<never>(() => undefined) : result;
        }, options);
      };
      host = world.spaceOn(ring, { classes: [Fragile] });
      const desk = space.get(Log, 'desk');
      await space.ring.transaction(tx =>
        space.in(tx, refTo(Log, 'a')).tell(desk, ['first', 'poison', 'last']),
      );
      await world.until(async () => {
        host = world.spaceOn(ring, { classes: [Fragile] });
        return (await desk.lines()).includes('last');
      }, 60_000);
      expect(await desk.lines()).to.deep.equal(['first', 'last']);
      expect((await space.deadLetters(Log).list()).map(({ error }) => error.code)).to.deep.equal([
        'host-lost',
      ]);
      expect(endings).to.equal(5);
      expect(world.errors.splice(0).join()).to.include('3 hosts of log/desk were lost');
    }));
});

describe('alarms', () => {
  it('ring once, at the time that was set last', () =>
    inWorld([HOSTING], async ([space], { sim }) => {
      const [moved, removed] = ['moved', 'removed'].map(name => space.get(Log, name));
      await Promise.all([moved!.remind(1_000), removed!.remind(1_000)]);
      await Promise.all([moved!.remind(3_000), removed!.remind(null)]);
      await sim.sleep(2_500);
      expect(await moved!.lines()).to.deep.equal([]);
      await sim.sleep(1_000);
      expect(await moved!.lines()).to.deep.equal(['alarm']);
      await sim.sleep(3_000);
      expect([await moved!.lines(), await removed!.lines()]).to.deep.equal([['alarm'], []]);
      expect(
        (await space.ring.partition(PLACES.due('log')).range({ prefix: 'work' })).entries,
      ).to.deep.equal([]);
    }));

  it('that throw are reported, retried six times, and then become dead letters', () =>
    inWorld([HOSTING], async ([space], world) => {
      const [log, letters] = [space.get(Log, 'a'), space.deadLetters(Log)];
      await Promise.all([log.write('spoiled'), log.remind(0)]);
      await world.sim.sleep(62_000);
      expect([world.errors.length, await letters.list()]).to.deep.equal([6, []]);
      await world.sim.sleep(3_000);
      const [letter] = await letters.list();
      expect([letter!.method, (await space.inspect(log)).alarmMs]).to.deep.equal(['alarm', null]);
      await letters.retry(letter!.id);
      await world.sim.sleep(3_000);
      const messages = world.errors.splice(0).map(error => (error as Error).message);
      expect(messages).to.deep.equal(Array.from({ length: 8 }, () => 'a bad line'));
    }));

  it('go on repeating after they have thrown or timed out', () => {
    let runs = 0;
    class Ticker extends Log {
      override async alarm(): Promise<void> {
        this.remind(500);
        runs += 1;
        if (runs === 2) await new Promise(() => undefined);
        if (runs % 2 === 0) throw new Error('now and then');
        this.write('tick');
      }
    }
    return inWorld([{ classes: [Ticker] }], async ([space], world) => {
      await space.get(Ticker, 'a').remind(0);
      await world.until(async () => (await space.get(Ticker, 'a').lines()).length === 9, 25_000);
      expect(world.errors.splice(0)).to.have.length(8);
      expect(await space.deadLetters(Ticker).list()).to.deep.equal([]);
    });
  });

  it('ring late if no tab could run them', () =>
    inWorld([HOSTING, CALLING], async ([host, space], world) => {
      const log = space.get(Log, 'a');
      await log.remind(500);
      await host.close();
      await world.sim.sleep(2_000);
      expect(await log.lines()).to.deep.equal([]);
      world.spaceOn(host.ring, HOSTING);
      await world.until(async () => (await log.lines()).length === 1, 2_000);
    }));
});

describe('leases and tombstones', () => {
  class Seat extends Counter {
    static override type = 'seat';
    static leaseMs = 2_000;
  }

  it('delete an object that no tab changes, watches or keeps', () =>
    inWorld([{ classes: [Seat] }], async ([space], world) => {
      const [idle, kept, watched, used] = ['idle', 'kept', 'watched', 'used'].map(name =>
        space.get(Seat, name),
      );
      await Promise.all([idle, kept, watched, used].map(seat => seat!.add(1)));
      const stops = [space.keep(kept!), space.watch(watched!, {})];
      for (let i = 0; i < 5; i++) await Promise.all([used!.add(1), world.sim.sleep(1_000)]);
      expect((await space.list(Seat)).map(({ name }) => name)).to.deep.equal([
        'kept',
        'used',
        'watched',
      ]);
      for (const stop of stops) stop();
      await world.sim.sleep(3_000);
      expect(await space.list(Seat)).to.deep.equal([]);
    }));

  it('leave no row after a week', () =>
    inWorld([{ classes: [Counter] }, CALLING], async ([space], world) => {
      const rowsOf = async (name: string): Promise<number> =>
        (await space.ring.partition(PLACES.object(refTo(Counter, name))).size()).rows;
      const counter = space.get(Counter, 'old');
      await Promise.all(
        Array.from({ length: 120 }, (_, i) => space.with(counter, { id: `${i}` }).add(1)),
      );
      await counter.end();
      world.skippedMs = 2 * DAY_MS;
      await space.get(Counter, 'young').end();
      world.skippedMs = 8 * DAY_MS;
      await world.sim.sleep(62_000);
      expect([await rowsOf('old'), await rowsOf('young')]).to.deep.equal([0, 3]);
    }));
});

describe('standing objects', () => {
  const active = new Map<Space, number>();
  class Daemon extends RingObject<{ starts: number }> {
    static type = 'daemon';
    static create = () => ({ starts: 0 });
    async activate({ signal, epoch, space }: Activation): Promise<void> {
      active.set(space, epoch);
      signal.addEventListener('abort', () => active.delete(space));
      await space.get<Daemon>(this.ref).count();
    }
    count(): void {
      this.state.starts += 1;
    }
  }
  const tab = { classes: [Daemon] };

  it('have a host whenever a tab can run them', () =>
    replicated([tab, tab, tab, tab], async ([a, b, c, d], world) => {
      const daemon = refTo(Daemon, 'd');
      const untilOnlyIn = (...spaces: Space[]): Promise<void> =>
        world.until(() => active.size === 1 && spaces.some(space => active.has(space)), 8_000);
      await b.create(daemon);
      await untilOnlyIn(b);
      await b.move(daemon, a.ring.id);
      await untilOnlyIn(a);
      expect(active.get(a)).to.equal(2);
      await world.sim.sleep(1_500);
      world.sim.crash(a.ring);
      active.delete(a);
      await untilOnlyIn(b, c, d);
      await d.move(daemon, b.ring.id);
      await untilOnlyIn(b);
      await b.close();
      await untilOnlyIn(c, d);
      c.register(Daemon, { host: false });
      await untilOnlyIn(d);
      await world.sim.sleep(2_000);
      const commits = countCommits(d);
      await world.sim.sleep(16_000);
      expect(commits.count).to.equal(0);
      await d.delete(daemon);
      await world.until(() => active.size === 0, 1_000);
    }));
});
