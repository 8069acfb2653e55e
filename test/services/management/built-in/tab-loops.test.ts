import { expect } from 'chai';
import { Counter } from '../../../../bench/management/counter.ts';
import { TWO_REGIONS } from '../../../../bench/management/simulated/placement.ts';
import {
  didSucceed,
  ManagedTabs,
  type ManagedTab,
} from '../../../../bench/management/simulated/managed-tabs.ts';
import { Presence } from '../../../../src/services/collections/index.ts';
import { codeOf } from '../../../support/errors.ts';

describe('the protection loop', () => {
  it('slows a flooding peer, cuts it off, spares its relays and its writes, and lets it return', () => {
    const world = new ManagedTabs({ seed: 1 }, { protection: { messagesPerSecond: 10 } });
    return world.run(async () => {
      const [flooder, ...others] = await world.openAll(4);
      const { ring } = flooder!;
      await world.timeCalls({ everyMs: 25, forMs: 8_000 }, i =>
        ring.broadcast(i, { timeoutMs: 200 }),
      );
      const texts = world.actions('protection').map(({ text }) => text);
      expect(texts.filter(text => !text.startsWith(ring.id))).to.eql([]);
      expect(texts[0]).to.include('slow it down');
      expect(texts.at(-1)).to.include('cut it off for 10 s');
      const send = (from: ManagedTab) =>
        didSucceed(from.ring.send(others[0]!.ring.id, 'hello', { timeoutMs: 500 }));
      expect([await send(flooder!), await send(others[1]!)]).to.eql([false, true]);
      await ring.put('key', 'written while cut off');
      await world.sim.sleep(11_000);
      expect(await send(flooder!)).to.equal(true);
    });
  });

  it('neither counts nor cuts off the messages of the library', () => {
    const world = new ManagedTabs({ seed: 1 }, { protection: { messagesPerSecond: 10 } });
    return world.run(async () => {
      const [a, b] = (await world.openAll(2, () => ({ space: { classes: [Counter] } }))) as [
        ManagedTab,
        ManagedTab,
      ];
      const counter = a.space.get(Counter, 'visits');
      await b.space.get(Counter, 'visits').add();
      await world.timeCalls({ everyMs: 25, forMs: 5_000 }, () => counter.add());
      expect(world.actions('protection')).to.eql([]);

      for (const [from, to] of [
        [a, b],
        [b, a],
      ] as const) {
        from.ring.limit(to.ring.id, { messagesPerSecond: 0 });
      }
      const counts: unknown[] = [];
      b.manager.query('SELECT count(*) AS n FROM tabs', ({ rows }) => counts.push(rows[0]?.['n']));
      const rooms = [a, b].map(({ ring }) => new Presence(ring, 'room', null));
      for (const room of rooms) room.observe(() => {});
      await counter.add();
      await world.sim.sleep(6_000);
      expect(counts.slice(-2)).to.eql([2, 2]);
      expect(rooms.map(room => room.others.length)).to.eql([1, 1]);
      expect((await b.space.inspect(counter)).host).to.equal(b.ring.id);
      expect(await didSucceed(a.ring.send(b.ring.id, 'hello', { timeoutMs: 500 }))).to.equal(false);
    });
  });
});

describe('the overload loop', () => {
  it('sheds background calls, optional requests and objects in turn, and undoes it when it is turned off', () => {
    const world = new ManagedTabs({ seed: 1 }, { overload: { optionalHandlers: ['report'] } });
    return world.run(async () => {
      const [other, busy] = await world.openAll(2, () => ({ space: { classes: [Counter] } }));
      const { ring, space, manager } = busy!;
      for (const name of ['report', 'needed']) ring.handle(name, () => 'served');
      await space.get(Counter, 'visits').add();
      const request = (handler: string) => codeOf(other!.ring.request(ring.id, null, { handler }));
      await world.timeCalls({ everyMs: 250, forMs: 25_000 }, i => {
        world.sim.pause(ring, 240);
        return Promise.all([ring.put('record', i, { priority: 'background' }), request('report')]);
      });
      expect(ring.configuration.backgroundShare).to.equal(0.125);
      expect([await request('report'), await request('needed')]).to.eql(['busy', 'no error']);
      expect((await space.inspect(space.get(Counter, 'visits'))).host).to.equal(other!.ring.id);
      expect(await world.until(() => space.isOffering, 15_000)).to.equal(true);

      await manager.policy.update({ overload: { mode: 'off' } });
      await world.sim.sleep(500);
      expect([ring.configuration.backgroundShare, await request('report')]).to.eql([1, 'no error']);
    });
  });
});

describe('the placement loop', () => {
  it('moves an object to its callers, makes it mobile while they take turns, and stationary when they compete', () => {
    const world = new ManagedTabs({ seed: 1, network: TWO_REGIONS }, { placement: {} });
    return world.run(async () => {
      const [near, far] = await world.openAll(2, () => ({ space: { classes: [Counter] } }));
      const add = ({ space }: ManagedTab) => space.get(Counter, 'visits').add();
      const view = () => near!.space.inspect(near!.space.get(Counter, 'visits'));
      await add(near!);
      await world.timeCalls({ everyMs: 250, forMs: 12_000 }, () => add(far!));
      expect(await view()).to.include({ host: far!.ring.id, placement: 'stationary' });
      await world.timeCalls({ everyMs: 100, forMs: 25_000 }, i => add(i % 100 < 50 ? far! : near!));
      expect(await view()).to.include({ placement: 'mobile' });
      await world.timeCalls({ everyMs: 400, forMs: 30_000 }, i => add(i % 2 === 0 ? far! : near!));
      expect(await view()).to.deep.include({
        placement: 'stationary',
        state: { count: 1 + 48 + 250 + 75 },
      });
    });
  });
});

describe('the caching loop', () => {
  it('observes a quiet key, keeps a changing one, and never exceeds the bound', () => {
    const world = new ManagedTabs({ seed: 1 }, { caching: { staleWeight: 0 } });
    return world.run(async () => {
      const [writer] = await world.openAll(2);
      const { ring, manager } = await world.open({ join: { role: 'guest' } });
      const read = (key: string, staleMsMax = 5_000) =>
        manager.cache.get<number[]>(key, { staleMsMax, timeoutMs: 1_000 });
      await world.timeCalls({ everyMs: 100, forMs: 6_000 }, i =>
        Promise.all([
          read('quiet'),
          read('changing'),
          writer!.ring.put('changing', Array<number>(200).fill(i)),
        ]),
      );
      expect(manager.cache.strategyOf('quiet')).to.equal('observe');
      expect(manager.cache.strategyOf('changing')).to.match(/^keep/);

      await writer!.ring.put('changing', [1]);
      (await read('changing', 0))!.push(2);
      await Promise.all([writer!.ring.put('changing', [3]), writer!.ring.put('quiet', [-1])]);
      await world.sim.sleep(500);
      expect([await read('changing'), await read('changing', 100), await read('quiet')]).to.eql([
        [1],
        [3],
        [-1],
      ]);

      await writer!.ring.put('changing', [4]);
      for (let i = 0; i < 16; i++) expect(await read('changing')).to.eql([3]);
      expect(await read('changing'), 'a burst of reads checks the copy').to.eql([4]);

      world.sim.partition([[ring.id]]);
      await world.sim.sleep(5_000);
      expect(
        await didSucceed(read('quiet')),
        'an observer that is cut off must not answer',
      ).to.equal(false);
      expect(await codeOf(read('quiet', -1))).to.equal('invalid-argument');
    });
  });
});

describe('the upkeep loop', () => {
  it('slows the heartbeat at rest, and restores it at a call and at a change of the ring', () => {
    const world = new ManagedTabs({ seed: 1 }, { upkeep: { restMs: 8_000 } });
    return world.run(async () => {
      const [, first, second] = await world.openAll(3);
      const heartbeats = () => [first!, second!].map(({ ring }) => ring.configuration.heartbeatMs);
      second!.ring.configure({ heartbeatMs: 300 });
      await world.sim.sleep(15_000);
      expect(heartbeats()).to.eql([2_000, 2_000]);
      await first!.ring.get('key');
      await world.sim.sleep(1_100);
      expect(heartbeats()).to.eql([450, 2_000]);
      await world.open();
      await world.sim.sleep(1_500);
      expect(heartbeats()).to.eql([450, 300]);
    });
  });
});
