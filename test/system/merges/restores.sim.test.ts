import { expect } from 'chai';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../snapshots/world.ts';
import { seedsTo } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { CONTINUING, World } from '../../support/world.ts';
import { RetiredStores } from './retired-stores.ts';
import { runStorm } from './storm.ts';

describe('people who continue, while backups replace their network (simulated)', function () {
  this.timeout(600_000);

  it('retire no store when a restored network returns to the one that has continued it for good', () => {
    const stores = new RetiredStores(null);
    // A recovery is recognized by its date, which needs a clock that does not begin at 0.
    const world = new World({ join: CONTINUING, coreOf: stores.coreOf, epochMs: EPOCH_MS });
    const { sim } = world;
    stores.watch(sim);
    const story = async (): Promise<void> => {
      const first = await world.join();
      await first.put('note', 'first');
      const snapshot = await bytesOf(backUp(first));
      sim.destroy(first);
      const { tab } = await restoredTab(sim, snapshot);
      const ann = await sim.join(CONTINUING, { tab });
      const [, bob] = await world.joinAll(2);
      await sim.sleep(10_000);
      world.cut(bob);
      await world.until(() => bob.missing?.canContinue);
      await bob.continueWithout({ forGood: true });
      const { id } = bob.lineage;
      await ann.put('note', 'Ann');
      sim.heal();
      await world.until(() => ann.lineage.id === id, 120_000);
      expect(await bob.get('note')).to.equal('Ann');
      expect(stores.retired).to.have.length(0);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });

  for (const seed of seedsTo(30)) {
    it(`keep the latest restore and the later writes (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, { hasRestores: true });
      expect(violations).to.deep.equal([]);
      expect(counts['restores']).to.be.above(0);
    });
  }
});
