import { expect } from 'chai';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import {
  objects,
  ObjectsError,
  refOf,
  refTo,
  RingObject,
} from '../../../src/services/objects/index.ts';
import { CALLING, Counter, HOSTING, Log } from './classes.ts';
import { codeOf, countCommits, failureOf, inWorld, replicated } from './world.ts';

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

describe('calls of objects', () => {
  it('run in order, and many share a commit', () =>
    inWorld([HOSTING, CALLING], async ([host, caller]) => {
      const counter = caller.get(Counter, 'a');
      expect(await counter.value()).to.equal(0);
      expect(await caller.list(Counter)).to.deep.equal([]);
      const commits = countCommits(host);
      const replies = await Promise.all(range(600).map(() => counter.add(1)));
      expect(replies).to.deep.equal(range(600).map(i => i + 1));
      expect(commits.count).to.be.below(8);
      const mixed = [counter.value(), counter.add(1), counter.value()];
      expect(await Promise.all(mixed)).to.deep.equal([600, 601, 601]);
      expect(host.hosted()).to.have.length(1);
      expect(host.hosted()[0]!.calls[caller.ring.id]).to.be.at.least(601);
    }));

  it('share a transaction among the objects of a host', () =>
    inWorld([HOSTING], async ([space]) => {
      const counters = range(40).map(i => space.get(Counter, `c${i}`));
      await Promise.all(counters.map(counter => counter.add(1)));
      const commits = countCommits(space);
      await Promise.all(counters.map(counter => counter.add(1)));
      expect(commits.count).to.be.below(5);
      objects(space.ring, { objectsPerCommit: 1 });
      commits.count = 0;
      expect(await Promise.all(counters.map(counter => counter.add(1)))).to.deep.equal(
        counters.map(() => 3),
      );
      expect(commits.count).to.equal(40);
    }));

  it('change nothing when they fail, and say why', () =>
    inWorld([HOSTING, CALLING], async ([, space]) => {
      const counter = space.get(Counter, 'a');
      const loose = counter as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
      const cyclic: unknown[] = [];
      cyclic.push(cyclic);
      const cases: [Promise<unknown>, string, RegExp][] = [
        [counter.take(1), 'short', /^not enough$/],
        [loose['add']!('1'), 'invalid-argument', /counter.add refuses argument 0/],
        [loose['nothing']!(), 'unknown-method', /counter has no method "nothing"/],
        [loose['destroy']!(), 'unknown-method', /"destroy"/],
        [
          counter.echo(() => 1),
          'invalid-argument',
          /arguments of echo must be plain data, got a function at 0/,
        ],
        [counter.echo(cyclic), 'invalid-argument', /cyclic/],
        [counter.echo('x'.repeat(33 * 1024)), 'too-large', /at most 32 KiB/],
        [counter.text(33 * 1024), 'too-large', /reply of text/],
        [counter.fill(257 * 1024), 'too-large', /state of counter must be at most 256 KiB/],
        [counter.spoil(), 'invalid-argument', /an instance of Date at filler.when/],
        [counter.cheat(), 'read-only', /cannot change its state/],
        [counter.hang(), 'timeout', /within 5 s/],
      ];
      const errors = await Promise.all(cases.map(([call]) => failureOf(call)));
      cases.forEach(([, code, message], i) => {
        expect(errors[i]!.message).to.match(message);
        expect(errors[i]!.code).to.equal(code);
      });
      expect(errors[0]!.name).to.equal('RangeError');
      expect(errors[1]).to.be.instanceOf(ObjectsError);
      expect(await space.inspect(counter)).to.deep.include({ exists: false, state: { count: 0 } });
      expect(await space.list(Counter)).to.deep.equal([]);
    }));

  it('carry values up to the limits', () =>
    inWorld([HOSTING, CALLING], async ([, space]) => {
      const counter = space.get(Counter, 'ä/\u{1F600}');
      const bytes = new Uint8Array([1, 2]);
      expect(await counter.echo(undefined, null, { a: undefined, bytes, counter })).to.deep.equal([
        'undefined',
        null,
        { bytes, counter: { type: 'counter', name: 'ä/\u{1F600}' } },
      ]);
      await counter.fill(255 * 1024);
      const texts = await Promise.all(range(7).map(() => counter.text(32_000)));
      expect(texts.map(text => text.length)).to.deep.equal(range(7).map(() => 32_000));
      await Promise.all(range(4).map(() => counter.echo('x'.repeat(32_000))));
      expect(await counter.value()).to.equal(8);
    }));

  it('are refused at once above 4,096', () =>
    inWorld([HOSTING], async ([space]) => {
      const counter = space.get(Counter, 'a');
      const accepted = range(4_096).map(() => counter.add(1));
      expect(await codeOf(counter.add(1))).to.equal('busy');
      expect((await Promise.all(accepted)).at(-1)).to.equal(4_096);
    }));

  it('with an id run once, from any tab', () =>
    inWorld([HOSTING, CALLING], async spaces => {
      const once = spaces.map(space => space.with(refTo(Counter, 'a'), { id: 'click' }));
      expect(await Promise.all([...once, ...once].map(counter => counter.add(5)))).to.deep.equal([
        5, 5, 5, 5,
      ]);
      expect((await failureOf(once[0]!.take(1))).message).to.match(
        /already used for a call of add/,
      );
      expect(await once[1]!.value()).to.equal(5);
    }));

  it('take pending replies as arguments', () =>
    inWorld([HOSTING, CALLING], async ([host, space]) => {
      const [a, b] = [space.get(Counter, 'a'), space.get(Counter, 'b')];
      await a.add(1);
      const commits = countCommits(host);
      expect(await a.add(a.add(a.add(1)))).to.equal(8);
      expect(commits.count).to.equal(1);
      expect(await Promise.all([b.add(a.take(3)), b.add(1)])).to.deep.equal([3, 4]);
      const codes = await Promise.all([codeOf(a.add(a.take(99))), codeOf(b.add(a.take(99)))]);
      expect(codes).to.deep.equal(['short', 'short']);
      expect([await a.value(), await b.value()]).to.deep.equal([5, 4]);
    }));

  it('reach other objects in their transaction', () =>
    inWorld([HOSTING, HOSTING], async ([one, two]) => {
      const [a, b] = [one.get(Counter, 'a'), two.get(Counter, 'b')];
      await Promise.all([a.add(50), b.add(50)]);
      await Promise.all(range(10).flatMap(() => [a.give(b, 3), b.give(a, 1)]));
      expect(await codeOf(a.give(b, 99))).to.equal('short');
      expect(await a.tryTake(b, 99)).to.equal(30);
      expect([await a.sum(b), await b.value()]).to.deep.equal([100, 70]);
      expect(await codeOf(a.relay([b, a]))).to.equal('cycle');
      const chain = range(32).map(i => refTo(Counter, `link ${i}`));
      expect(await codeOf(a.relay(chain))).to.equal('too-large');
      expect(await one.list(Counter, { prefix: 'link' })).to.deep.equal([]);
      await a.relay(chain.slice(1));
      expect(await one.list(Counter, { prefix: 'link' })).to.have.length(31);
    }));

  it('write keys and collections together with their state', () =>
    inWorld([HOSTING], async ([space]) => {
      const notes = collection(space.ring, 'notes', { row: v.object({ id: v.string() }) });
      class Writer extends RingObject {
        static type = 'writer';
        async note(id: string): Promise<void> {
          await notes.in(this.tx).insert({ id });
        }
        fill(keyCount: number): void {
          for (const i of range(keyCount)) this.tx.put(`key ${i}`, i);
        }
      }
      space.register(Writer);
      const [a, b] = [space.get(Counter, 'a'), space.get(Counter, 'b')];
      const calls = [
        a.add(5),
        a.save('k', 2),
        b.add(1),
        a.save('k', 9),
        a.save('k', 1),
        a.add(1),
        b.trySave(a, 'k', 9),
      ];
      const statuses = (await Promise.allSettled(calls)).map(
        ({ status }) => status === 'fulfilled',
      );
      expect(statuses).to.deep.equal([true, true, true, false, true, true, false]);
      expect([await a.value(), await space.ring.get('k')]).to.deep.equal([3, 3]);
      const writer = space.get(Writer, 'w');
      await writer.note('n');
      expect(await codeOf(writer.note('n'))).to.equal('duplicate');
      // The first fails only when the turn adds its own rows, the second in the method.
      for (const keyCount of [15_999, 16_100]) {
        expect((await failureOf(writer.fill(keyCount))).message).to.match(/at most 16,000 keys/);
      }
      expect(await space.ring.get('key 0')).to.equal(undefined);
      await Promise.all([writer.fill(15_998), a.add(1), b.add(1)]);
      expect(await notes.where({}).all()).to.deep.equal([{ id: 'n' }]);
      await notes.close();
    }));

  it('join a transaction of the ring', () =>
    inWorld([HOSTING, CALLING], async ([host, space]) => {
      const [a, log] = [space.get(Counter, 'a'), space.get(Log, 'log')];
      await a.add(1);
      const transact = (amount: number): Promise<number> =>
        space.ring.transaction(async tx => {
          tx.put('key', amount);
          await Promise.all([space.in(tx, a).add(5), space.in(tx, log).write('in')]);
          return space.in(tx, a).take(amount);
        });
      expect(await codeOf(transact(9))).to.equal('short');
      expect(await transact(2)).to.equal(2);
      expect([await a.add(1), await log.lines(), await host.ring.get('key')]).to.deep.equal([
        5,
        ['in'],
        2,
      ]);
    }));

  it('let transactions past a host that is never idle', () =>
    replicated([HOSTING, CALLING, CALLING], async ([host, other, space], { sim }) => {
      await host.get(Counter, 'hot').add(0);
      const run = { isOver: false, count: 0 };
      const load = [host, other].map(async tab => {
        for (; !run.isOver; run.count++) await tab.get(Counter, 'hot').add(1);
      });
      const hot = space.get(Counter, 'hot');
      let runs = 0;
      for (let i = 0; i < 2; i++) {
        await sim.sleep(500);
        await space.ring.transaction(tx => {
          runs += 1;
          return space.in(tx, hot).add(500);
        });
      }
      expect(runs).to.be.within(3, 8);
      await space.move(hot, host.ring.id);
      run.isOver = true;
      await Promise.all(load);
      expect(await hot.value()).to.equal(run.count + 1_000);
    }));

  it('recreate a deleted name, but not through a ticket', () =>
    inWorld([HOSTING, CALLING], async ([host, space]) => {
      const counter = host.get(Counter, 'größe:1');
      const ticket = await host.ticket(counter);
      expect(ticket).to.match(/^[!-~]+$/);
      const taken = space.take(Counter, ticket);
      expect(await taken.add(2)).to.equal(2);
      expect(await Promise.all([counter.end(), counter.value()])).to.deep.equal(['ended', 0]);
      expect([await codeOf(taken.add(1)), await codeOf(taken.value())]).to.deep.equal([
        'deleted',
        'deleted',
      ]);
      expect(await space.inspect(counter)).to.include({ exists: false, isDeleted: true });
      expect(await counter.add(7)).to.equal(7);
      expect(await codeOf(taken.add(1))).to.equal('deleted');
      await space.delete(taken);
      expect(await counter.value()).to.equal(7);
      expect(() => space.take(Log, ticket)).to.throw(
        /expected a ticket of a log, got one of a counter/,
      );
      expect(() => space.take(Counter, ticket.slice(0, 30))).to.throw(/expected a ticket/);
    }));

  it('are listed by name, page by page', () =>
    inWorld([HOSTING], async ([space]) => {
      const names = ['a', 'a b', 'a/b', 'ab', 'b', '\uFFFD', '\u{1F600}'];
      await space.reconfigure(steps => names.forEach(name => steps.create(refTo(Counter, name))));
      const listed: string[] = [];
      for (let after = ''; ;) {
        const page = await space.list(Counter, { after, limit: 2 });
        if (page.length === 0) break;
        listed.push(...page.map(({ name }) => name));
        after = listed.at(-1)!;
      }
      expect(listed).to.deep.equal(names);
    }));

  it('have proxies that are stable and harmless to probe', () =>
    inWorld([HOSTING], async ([space]) => {
      const counter = space.get(Counter, 'a');
      expect(await Promise.resolve(counter)).to.equal(space.get(refOf(counter)));
      expect([JSON.stringify(counter), String(counter)]).to.deep.equal([
        '{}',
        '[object counter/a]',
      ]);
      // @ts-expect-error The argument must be a number.
      await failureOf(counter.add('1'));
      // @ts-expect-error A log is not a counter.
      await failureOf(counter.give(space.get(Log, 'a'), 1));
      // @ts-expect-error Hooks cannot be called.
      await failureOf(space.get(Log, 'a').alarm());
    }));

  it('refuse bad classes and options', () =>
    inWorld([HOSTING], async ([space]) => {
      const withStatics = (statics: object) => Object.assign(class extends Counter {}, statics);
      const registering = (statics: object) => () => space.register(withStatics(statics));
      const counter = space.get(Counter, 'a');
      class Shadow extends Counter {
        override destroy(): void {}
      }
      class Stranger extends RingObject {
        static type = 'stranger';
      }
      const cases: [() => unknown, RegExp][] = [
        [registering({ type: undefined }), /static type must be/],
        [registering({ version: 0 }), /counter.version must be an integer/],
        [registering({ compatibleFrom: 2 }), /compatibleFrom/],
        [registering({ reads: ['valeu'] }), /"valeu", which is not one of its methods/],
        [registering({ accepts: { add: 1 } }), /Standard Schema/],
        [registering({ placement: 'roaming' }), /placement must be/],
        [registering({ create: {} }), /create must be a function/],
        [() => space.register(Shadow), /must not define destroy/],
        [() => space.register(Date as never), /extends RingObject/],
        [() => objects(space.ring, { classes: [Counter, withStatics({})] }), /two classes/],
        [() => objects(space.ring, { offer: { zone: {} as never } }), /offer.zone must be/],
        [() => objects(Promise.resolve() as never), /must be the awaited result of Tabring.join/],
        [() => space.get(Stranger, 'a'), /add it to the option classes/],
        [() => space.get(Counter, ''), /name must be a non-empty string/],
        [() => space.get(Counter, 'a\tb'), /control character/],
        [() => space.get(Counter, 'ä'.repeat(129)), /at most 256 bytes/],
        [() => space.get(null as never), /expected a ref or a proxy, got null/],
        [() => space.with(counter, { timeoutMs: -1 }), /timeoutMs/],
        [() => space.with(counter, { id: 5 as never }), /id must be/],
        [() => space.watch(counter, { change: 1 as never }), /change must be a function/],
        [() => new Counter().add(1), /only inside its methods/],
      ];
      for (const [act, message] of cases) expect(act).to.throw(ObjectsError, message);
      expect(await counter.add(1)).to.equal(1);
    }));
});
