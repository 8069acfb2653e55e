import { expect } from 'chai';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import {
  CONTINUING,
  JOIN,
  NETWORK,
  untilWhole,
  World,
  type WorldOptions,
} from '../support/world.ts';
import { long } from '../support/scale.ts';

const LOCAL = { consistency: 'local' } as const;

/** All cells of the four slots. */
const CELL_COUNT = 24;

class Browsers extends World {
  /** Opens a tab, and lets its cells arrive. */
  async open(browser: string, options: Partial<JoinOptions> = {}): Promise<Tabring> {
    const ring = await this.sim.join({ ...JOIN, ...options }, { browser });
    await this.sim.sleep(12_000);
    return ring;
  }

  /** Counts the messages that are sent from now on, by the type of their payload. */
  countMessages(): (type: string) => number {
    const types: unknown[] = [];
    this.sim.onSend.push((_, message) => {
      if ('payload' in message) types.push((message.payload as { type: string }).type);
    });
    return type => types.filter(one => one === type).length;
  }
}

function simulate(test: (world: Browsers) => Promise<void>, options?: WorldOptions): Promise<void> {
  const world = new Browsers({ hasCodec: true, ...options });
  return world.sim.drive(() => test(world));
}

const cellsOf = (ring: Tabring): number => ring.snapshot().replicas.activeCells;

describe("the holder of a browser's cells (simulated)", () => {
  it('changes no view when siblings come and go, or when its tab ends or is reloaded', () =>
    simulate(async world => {
      const { sim } = world;
      const first = await world.open('ann');
      await world.open('bob');
      await first.put('key', 1);
      const countOf = world.countMessages();
      const [second, third] = [await world.open('ann'), await world.open('ann')];
      expect([second.snapshot().role, cellsOf(second)]).to.deep.equal(['member', 0]);
      sim.close(first);
      await sim.sleep(30_000);
      await third.put('key', 2);
      expect(second.snapshot().hosted).to.have.length(1);
      sim.crash(second);
      await sim.sleep(30_000);
      expect(third.snapshot().hosted[0]).to.include({ id: first.id, isHolder: true });
      const back = await sim.reload(first);
      expect([back.id, await back.get('key')]).to.deep.equal([first.id, 2]);
      expect([third.snapshot().hosted, cellsOf(third)]).to.deep.equal([[], 0]);
      expect(countOf('view.accept')).to.equal(0);
      await untilWhole(sim);
    }));

  it('is taken from a suspended tab, which gets it back', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      await first.put('key', 1);
      world.sim.pause(first, 60_000);
      await world.sim.sleep(10_000);
      await second.put('key', 2);
      await world.sim.sleep(60_000);
      expect([await first.get('key'), cellsOf(first)]).to.deep.equal([2, CELL_COUNT]);
    }));

  it('is elected again for a host, a guest and leave()', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      await first.put('key', 1);
      const host = await world.open('ann', { role: 'host' });
      expect([first, second, host].map(cellsOf)).to.deep.equal([0, 0, CELL_COUNT]);
      host.setRole('guest');
      await world.until(() => cellsOf(first) === CELL_COUNT);
      await first.leave();
      expect([cellsOf(second), await second.get('key')]).to.deep.equal([CELL_COUNT, 1]);
    }));

  it('hands over to other browsers when the last tab, which has adopted it, leaves', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      const bob = await world.open('bob');
      await first.put('key', 1);
      world.sim.close(first);
      await world.sim.sleep(2_000);
      await second.leave();
      expect([cellsOf(bob), await bob.get('key')]).to.deep.equal([CELL_COUNT, 1]);
    }));

  it('does not exist with symmetric placement', () =>
    simulate(async world => {
      const options = { placement: 'spread' } as const;
      const rings = [await world.open('ann', options), await world.open('ann', options)];
      expect(rings.map(cellsOf)).to.deep.equal([CELL_COUNT / 2, CELL_COUNT / 2]);
    }));

  it('answers the local reads of a sibling without a majority, in portions', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      const others = [await world.open('bob'), await world.open('cy'), await world.open('di')];
      const keys = ['a', 'b', 'c', 'd', 'e'];
      for (const key of keys) await first.partition('rows').put(key, key.repeat(100_000));
      await first.put('key', 1);
      for (const other of others) world.sim.crash(other);
      const countOf = world.countMessages();
      expect(await second.get('key', LOCAL)).to.equal(1);
      const read = async (options: object): Promise<string[]> => {
        const { entries } = await second.partition('rows').range({ ...LOCAL, ...options });
        return entries.map(([key]) => key);
      };
      expect(await read({})).to.deep.equal(keys);
      expect(countOf('holder.readRange')).to.equal(3);
      expect(await read({ reverse: true, limit: 3 })).to.deep.equal(['e', 'd', 'c']);
      expect(countOf('replica.read') + countOf('replica.readRange')).to.equal(0);
    }));

  it('is the only peer of its browser with a standby copy, which its siblings read', () =>
    simulate(async world => {
      const owners: Tabring[] = [];
      for (const browser of ['bob', 'cy', 'di', 'ed', 'fay', 'gus']) {
        owners.push(await world.open(browser));
      }
      await owners[0]!.put('key', 1);
      await owners[0]!.partition('rows').put('row', 2);
      const [first, second] = [await world.open('ann'), await world.open('ann', CONTINUING)];
      const host = await world.open('ann', { role: 'host' });
      host.setRole('guest');
      await world.sim.sleep(120_000);
      const hasCopy = [first, second, host].map(ring => Boolean(ring.snapshot().standby));
      expect(hasCopy).to.deep.equal([true, false, false]);
      for (const owner of owners) world.sim.crash(owner);
      world.sim.close(first);
      expect(await second.get('key', LOCAL)).to.equal(1);
      expect((await second.partition('rows').range(LOCAL)).entries).to.deep.equal([['row', 2]]);
      await world.until(() => second.missing);
      await second.continueWithout({ forGood: true });
      expect(await second.get('key')).to.equal(1);
    }));

  it('answers a local read that begins while it is being adopted', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      await first.put('key', 1);
      await world.sim.sleep(1_000); // Until then the value may be only in its lock.
      world.sim.crash(first);
      expect(await second.get('key', LOCAL)).to.equal(1);
    }));

  it("answers the reads of a sibling's transactions, which stay serializable", () =>
    simulate(
      async world => {
        await world.open('ann');
        const rings = [await world.open('ann'), await world.open('bob'), await world.open('cy')];
        const add = (ring: Tabring): Promise<void> =>
          ring.transaction(async tx => tx.put('sum', ((await tx.get<number>('sum')) ?? 0) + 1));
        const countOf = world.countMessages();
        await add(rings[0]!);
        expect(countOf('holder.read')).to.equal(1);
        expect(countOf('replica.read')).to.equal(0);
        await Promise.all([...rings, ...rings].map(add));
        expect(await rings[0]!.get('sum')).to.equal(7);
      },
      { network: NETWORK },
    ));

  it('tells its siblings that the disk is full', () =>
    simulate(async world => {
      const [first, second] = [await world.open('ann'), await world.open('ann')];
      world.sim.tabOf(first).store.isFull = true;
      const code = await second.put('key', 1).catch((error: { code: string }) => error.code);
      expect([code, second.snapshot().store.isFull]).to.deep.equal(['store-full', true]);
    }));

  for (const who of ['holder', 'sibling']) {
    const test = who === 'sibling' ? it : long(it);

    test(`is elected again after the ${who} has continued, and after the reunion`, () =>
      simulate(async world => {
        const { sim } = world;
        const others = [await world.open('bob'), await world.open('cy')];
        const rings = [await world.open('ann', CONTINUING), await world.open('ann', CONTINUING)];
        await rings[0]!.put('key', 1);
        world.cut(...others);
        await sim.sleep(10_000);
        for (const ring of who === 'holder' ? rings : rings.toReversed()) {
          expect(ring.missing?.canContinue).to.equal(true);
          await ring.continueWithout();
          expect(await ring.get('key')).to.equal(1);
        }
        await rings[1]!.put('key', 2);
        await sim.sleep(60_000);
        expect(rings.map(cellsOf)).to.have.members([0, CELL_COUNT]);
        sim.heal();
        await world.until(() => rings.every(ring => !ring.lineage.isContinuation), 300_000);
        await sim.sleep(60_000);
        expect(await others[0]!.get('key')).to.equal(2);
        expect(rings.filter(ring => cellsOf(ring) > 0)).to.have.length(1);
      }));
  }
});
