import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { JOIN, World } from '../../support/world.ts';

describe('a row that is inserted just before all tabs of a continuation close (simulated)', function () {
  this.timeout(60_000);

  it('stays deleted if its author deletes it alone on the next day', () => {
    const world = new World({ seed: 3, join: { ...JOIN, onMajorityLoss: 'continue' } });
    const { sim } = world;
    const rings = new Map<string, Tabring>();
    const itemsOf = (who: string) => collection(rings.get(who)!, 'items');
    const day = async (...people: string[]): Promise<void> => {
      for (const ring of [...rings.values()].reverse()) if (sim.isOpen(ring)) sim.close(ring);
      await sim.sleep(10_000);
      for (const who of people) {
        const known = rings.get(who);
        rings.set(who, await (known ? sim.reload(known) : world.join()));
      }
      await sim.sleep(50_000);
    };
    const story = async (): Promise<void> => {
      await day('ann', 'bob', 'cem', 'dia');
      await itemsOf('ann').insert({ id: 'first' });
      await sim.sleep(20_000);
      await day('ann', 'cem');
      await itemsOf('cem').insert({ id: 'last' });
      await day('cem');
      expect(await itemsOf('cem').delete('last')).to.equal(true);
      // The deletion arrives first, because the continuation with the insert waits for Ann.
      await day('bob', 'cem', 'dia');
      await itemsOf('cem').ready();
      await day('ann', 'bob', 'cem', 'dia');
      expect(await itemsOf('ann').where({}).all()).to.deep.equal([{ id: 'first' }]);
      expect(await rings.get('ann')!.conflicts()).to.deep.equal([]);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });
});
