import { expect } from 'chai';
import type { PeerId } from '../../../src/index.ts';
import { refTo, type Space } from '../../../src/services/objects/index.ts';
import { CONTINUING, FORKING } from '../../support/world.ts';
import { Counter, HOSTING, Log } from './classes.ts';
import { codeOf, inWorld, replicated, Spaces } from './world.ts';

class Cents extends Counter {
  static version = 2;
  static migrate = { 1: ({ count }: { count: number }) => ({ count: count * 100 }) };
}

class Compatible extends Cents {
  static compatibleFrom = 1;
}

class Broken extends Counter {
  static version = 2;
}

const A = refTo(Counter, 'a');

describe('versions side by side', () => {
  it('give an object to the newer tab, and leave older ones as callers', () =>
    inWorld([HOSTING, { classes: [Cents] }], async ([old, newer]) => {
      await old.get(A).add(1);
      expect(await newer.get(A).value()).to.equal(100);
      expect((await old.inspect(A)).version).to.equal(1);
      expect(await newer.get(A).add(1)).to.equal(101);
      expect([await old.get(A).add(1), await old.get(A).value()]).to.deep.equal([102, 102]);
      expect(await old.inspect(A)).to.include({
        host: newer.ring.id,
        version: 2,
        oldestVersion: 2,
      });
      expect(await codeOf(old.ring.transaction(tx => old.in(tx, A).add(1)))).to.equal('outdated');
      await newer.close();
      expect(await codeOf(old.with(A, { timeoutMs: 3_000 }).add(1))).to.equal('no-host');
      old.register(Cents);
      expect(await old.get(A).add(1)).to.equal(103);
    }));

  it('allow a rollback with compatibleFrom', () =>
    inWorld([HOSTING, { classes: [Compatible] }], async ([old, newer], world) => {
      await old.get(A).add(1);
      await newer.get(A).add(1);
      await newer.close();
      expect(await old.get(A).add(1)).to.equal(102);
      expect(
        await world
          .spaceOn(newer.ring, { classes: [Compatible] })
          .get(A)
          .add(1),
      ).to.equal(103);
    }));

  it('keep the old host if the migration fails', () =>
    inWorld([HOSTING, { classes: [Broken] }], async ([old, newer], world) => {
      await old.get(A).add(1);
      expect([await newer.get(A).add(1), await newer.get(A).value()]).to.deep.equal([2, 2]);
      expect(await newer.inspect(A)).to.include({ host: old.ring.id, version: 1, epoch: 1 });
      expect(world.errors.splice(0).map(String)).to.deep.equal([
        'ObjectsError: counter cannot migrate from version 1: static migrate has no function for version 1',
      ]);
    }));

  it('follow a class that is replaced in the host', () =>
    inWorld([HOSTING, HOSTING], async ([host, other], world) => {
      await host.get(A).add(1);
      host.register(Compatible);
      expect(await other.get(A).add(1)).to.equal(101);
      const b = other.get(Counter, 'b');
      await other.move(b, host.ring.id);
      host.register(Counter);
      await b.add(1);
      host.register(Broken);
      expect(await b.add(1)).to.equal(2);
      expect(await other.inspect(b)).to.include({ host: other.ring.id, version: 1 });
      expect(world.errors.splice(0)).to.have.length(1);
    }));

  it('keep a post until a host has its version', () =>
    inWorld([HOSTING, { host: false }], async ([old, newer], world) => {
      class NewLog extends Log {
        static version = 2;
        static migrate = { 1: (state: unknown) => state };
      }
      newer.register(NewLog);
      const desk = old.get(Log, 'desk');
      await desk.write('first');
      await newer.ring.transaction(tx => newer.in(tx, refTo(Log, 'sender')).tell(desk, ['new']));
      await world.sim.sleep(2_000);
      expect(await old.inspect(desk)).to.deep.include({ backlog: 1, state: { lines: ['first'] } });
      newer.register(NewLog, { host: true });
      await world.until(async () => (await desk.lines()).length === 2);
    }));
});

describe('two networks', () => {
  class Summed extends Counter {
    static override type = 'summed';
    static merge = (a: { count: number }, b: { count: number }) => ({ count: a.count + b.count });
  }
  const tab = { classes: [Counter, Summed, Log] };

  it('adopt, merge or set aside the objects of the other', async () => {
    const world = new Spaces({ hasCodec: true, hasManyFounders: true, join: FORKING });
    const { sim } = world;
    const [summed, only, log] = [refTo(Summed, 's'), refTo(Counter, 'only'), refTo(Log, 'log')];
    await sim.drive(async () => {
      sim.partition([['peer-0001' as PeerId], ['peer-0002' as PeerId]]);
      const first = await world.open(tab);
      await sim.sleep(1_000);
      const second = await world.open(tab);
      expect(second.ring.lineage.id).to.not.equal(first.ring.lineage.id);
      const fill = (space: Space, amount: number): Promise<unknown> =>
        Promise.all([space.get(A).add(amount), space.get(summed).add(amount)]);
      await Promise.all([fill(first, 1), fill(second, 10), second.get(only).add(5)]);
      const ticket = await second.ticket(summed);
      await second.get(log).remind(20_000);
      let conflicts = 0;
      first.on(A, 'conflict', () => (conflicts += 1));

      sim.heal();
      const merging = Promise.allSettled([second.ring.merge(first.ring.snapshot().self!)]);
      await world.until(
        async () => conflicts === 1 && (await first.get(summed).value()) === 11,
        60_000,
      );
      await merging;
      expect(await first.inspect(A)).to.deep.include({
        state: { count: 1 },
        conflicts: [{ count: 10 }],
      });
      expect([await second.get(A).add(1), await second.get(only).add(1)]).to.deep.equal([2, 6]);
      expect(await first.take(Summed, ticket).add(1)).to.equal(12);
      expect(await first.list(Counter)).to.deep.equal([A, only]);
      await world.until(async () => (await first.get(log).lines()).length === 1, 30_000);
    });
    expect(world.errors).to.deep.equal([]);
  });

  it('are read-only in a network that continues without a majority', () =>
    replicated(
      [tab, tab, tab, tab],
      async ([a, b, c, d], world) => {
        await d.get(A).add(1);
        await world.sim.sleep(3_000);
        world.sim.partition([[a.ring.id, b.ring.id, c.ring.id]]);
        await world.until(() => d.ring.missing?.canContinue, 30_000);
        await d.ring.continueWithout();
        expect(await codeOf(d.get(A).add(1))).to.equal('no-majority');
        expect(await codeOf(d.ring.transaction(tx => d.in(tx, A).add(1)))).to.equal('no-majority');
        expect(await d.get(A).value()).to.equal(1);
        expect(await a.get(A).add(1)).to.equal(2);
        world.sim.heal();
        await world.until(() => !d.ring.lineage.isContinuation, 60_000);
        expect(await d.get(A).add(1)).to.equal(3);
      },
      { join: CONTINUING },
    ));
});
