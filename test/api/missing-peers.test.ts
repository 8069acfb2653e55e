import assert from 'node:assert/strict';
import type { Tabring } from '../../src/index.ts';
import { JOIN, World } from '../support/world.ts';

const DAY_MS = 24 * 3_600_000;

/** The time for which the one missing peer was present. */
async function presentMsIn(world: World, ring: Tabring): Promise<number | undefined> {
  await world.until(() => ring.missing?.peers.length === 1, 60_000);
  return ring.missing?.peers[0]?.presentMs;
}

function run(test: (world: World) => Promise<void>): Promise<void> {
  const world = new World();
  return world.sim.drive(() => test(world), { withinMs: 2 * DAY_MS });
}

describe('the label of a missing peer', () => {
  it('reaches each newcomer as it joins, also when the waiting pages have gone quiet', () =>
    run(async world => {
      const { sim } = world;
      const server = await sim.join({ ...JOIN, role: 'always-on', label: 'server' });
      await world.join();
      await sim.sleep(20_000);
      sim.crash(server);
      await sim.sleep(60_000);

      const labelAfterJoining = async (): Promise<string | null | undefined> => {
        const guest = await sim.join({ ...JOIN, role: 'guest' });
        await sim.sleep(1_500);
        return guest.missing?.peers[0]?.label;
      };
      const labels = await Promise.all([1, 2, 3].map(labelAfterJoining));
      assert.deepEqual(labels, ['server', 'server', 'server']);
    }));
});

describe('presentMs of a missing peer', () => {
  const visits = [
    { stayMs: 30_000, aheadMs: 0, range: [20_000, 31_000] },
    { stayMs: 90_000, aheadMs: 0, range: [60_000, 60_000] },
    { stayMs: 90_000, aheadMs: DAY_MS, range: [60_000, 60_000] },
  ] as const;
  for (const { stayMs, aheadMs, range } of visits) {
    it(`is known the next day after a visit of ${stayMs} ms, with a clock ${aheadMs} ms ahead`, () =>
      run(async world => {
        const { sim } = world;
        const owner = await world.join();
        await sim.sleep(120_000);
        const visitor = await sim.join(JOIN, { clockOffsetMs: aheadMs });
        await sim.sleep(stayMs);
        sim.close(owner);
        await sim.sleep(3_000);
        sim.close(visitor);
        await sim.sleep(DAY_MS);
        const back = await sim.reload(owner);
        const presentMs = (await presentMsIn(world, back)) ?? NaN;
        assert.ok(presentMs >= range[0] && presentMs <= range[1], `${presentMs} ms`);
        assert.equal(await presentMsIn(world, await sim.reload(back)), presentMs);
      }));
  }

  it('includes the time before the waiting browser arrived, and reaches one that never saw the peer', () =>
    run(async world => {
      const { sim } = world;
      const owner = await world.join();
      await sim.sleep(120_000);
      const visitor = await world.join();
      await sim.sleep(15_000);
      sim.crash(owner);
      assert.equal(await presentMsIn(world, visitor), 60_000);
      const later = await world.join();
      await world.until(() => later.missing?.peers[0]?.presentMs === 60_000);
    }));
});
