import { expect } from 'chai';
import type { PeerId } from '../../../src/index.ts';
import { World } from '../../support/world.ts';

describe('a network whose continuation has merged into a third network (simulated)', function () {
  this.timeout(60_000);

  it('delivers only its own changes when it meets that network', () => {
    const world = new World({ hasManyFounders: true });
    const { sim } = world;
    const story = async (): Promise<void> => {
      const zoe = await world.join();
      sim.partition([[zoe.id], [2, 3, 4].map(n => `peer-000${n}` as PeerId)]);
      const [ann, dia, bob] = await world.joinAll(3);
      expect(ann.lineage.id).to.not.equal(zoe.lineage.id);
      for (const key of ['deleted', 'changed']) await ann.put(key, 'first');
      await sim.sleep(10_000);
      world.cut(zoe, bob);
      await world.until(() => bob.missing?.canContinue);
      await bob.continueWithout();
      await ann.put('changed', 'Ann');
      const { id } = zoe.lineage;
      sim.partition([[ann.id, dia.id]]);
      await world.until(() => bob.lineage.id === id, 120_000);
      await zoe.delete('deleted');
      sim.heal();
      await world.until(() => ann.lineage.id === id, 120_000);
      expect([await zoe.get('deleted'), await zoe.get('changed')]).to.deep.equal([
        undefined,
        'Ann',
      ]);
      expect(await zoe.conflicts()).to.deep.equal([]);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });
});
