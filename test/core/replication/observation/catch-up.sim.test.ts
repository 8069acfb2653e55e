import { expect } from 'chai';
import type { StorePartition } from '../../../../src/services/collections/support/store.ts';
import { untilWhole, World } from '../../../support/world.ts';

describe('an observation of a range that catches up', () => {
  it('reports all earlier commits once, although the messages of any one owner are lost', () => {
    const world = new World({ degree: 3, slotCount: 1 });
    const { sim } = world;
    return sim.drive(async () => {
      const owners = await world.joinAll(3);
      await untilWhole(sim);
      const reader = await world.join({ role: 'guest' });
      const [rows, own] = [new Map<string, unknown>(), owners[0].partition('rows')];
      await own.put('0', 0);
      let [reportCount, gapCount] = [0, 0];
      const partition: StorePartition = reader.partition('rows');
      const { catchUp } = partition.observe({}, changes => {
        for (const { sortKey, value, isGap } of changes) {
          if (value === undefined) rows.delete(sortKey);
          else rows.set(sortKey, value);
          reportCount += 1;
          gapCount += Number(isGap);
        }
      });
      await world.until(() => rows.size === 1);
      for (const [at, owner] of owners.entries()) {
        sim.block(owner.id, reader.id);
        await own.delete(`${at}`);
        await own.put(`${at + 1}`, at + 1);
        expect(await catchUp!()).to.equal(true);
        expect([...rows]).to.deep.equal([[`${at + 1}`, at + 1]]);
        sim.heal();
        await sim.sleep(3_000);
      }
      expect(gapCount, 'changes that were read').to.be.above(0);
      expect(reportCount).to.equal(7);
    });
  });
});
