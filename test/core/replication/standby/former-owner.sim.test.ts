import assert from 'node:assert/strict';
import { CONTINUING, NETWORK, until, untilWhole, World } from '../../../support/world.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

describe('a member that returns, learns that it was replaced, and is then cut off', () => {
  for (const afterMs of [0, 100, 200, 400, 800]) {
    it(`continues with all keys (${afterMs} ms later)`, () => {
      const world = new World({ join: CONTINUING, network: NETWORK });
      const { sim } = world;
      return sim.drive(async () => {
        const [ann, before] = await world.joinAll(2);
        await Promise.all(KEYS.map(key => ann.put(key, key)));
        await untilWhole(sim);
        sim.close(before);
        await untilWhole(sim);
        const bob = await sim.reload(before);
        const read = bob.get('key 0');
        const slots = () => [...(sim.tabOf(bob).peer?.keeper?.slots() ?? [])];
        await until(sim, () => slots().some(({ cells }) => cells.size === 0), { everyMs: 1 });
        await sim.sleep(afterMs);
        world.cut(bob);
        await Promise.allSettled([read]);
        await world.until(() => bob.missing?.canContinue);
        await bob.continueWithout();
        assert.deepEqual(await Promise.all(KEYS.map(key => bob.get(key))), KEYS);
      });
    });
  }
});
