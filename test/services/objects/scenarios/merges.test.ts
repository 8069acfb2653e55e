import { expect } from 'chai';
import { refTo } from '../../../../src/services/objects/index.ts';
import { CONTINUING, FORKING } from '../../../support/world.ts';
import { codeOf, Log, LOG, scenario, tabOn } from './world.ts';

/* Goal: a merge of two networks, which goes key by key, tears no object and loses no call. */

type Words = { words: string[] };

class MergingLog extends Log {
  static override type = 'merging-log';
  static merge = (state: Words, other: Words): Words => ({
    words: [...state.words, ...other.words],
  });
}

describe('a network that continues without a majority', () => {
  it('only reads its objects, and has the calls of the majority after the merge', () =>
    scenario(
      async world => {
        const { sim } = world;
        const [alone, other] = await world.openFour('member');
        sim.partition([[alone.ring.id]]);
        expect(await other.log.add('majority')).to.equal(2);
        await sim.sleep(12_000);
        await alone.ring.continueWithout();
        expect(await codeOf(alone.log.add('minority'))).to.equal('no-majority');
        expect(await codeOf(alone.space.get(Log, 'new').add('minority'))).to.equal('no-majority');
        expect(await alone.log.words()).to.deep.equal(['first']);

        sim.heal();
        await new Promise(resolve => alone.ring.on('lineagechange', resolve));
        expect(await alone.log.add('merged')).to.equal(3);
        expect(await other.log.words()).to.deep.equal(['first', 'majority', 'merged']);
      },
      { join: CONTINUING },
    ));
});

describe('networks that were founded apart', () => {
  it('adopt objects of one side, merge those of both, and keep a state that cannot be merged', () =>
    scenario(
      async world => {
        const { sim } = world;
        const old = tabOn(await world.join());
        sim.partition([[old.ring.id], []]);
        const young = tabOn(await world.join());
        const merging = refTo(MergingLog, 'main');
        let conflictCount = 0;
        for (const [side, { space, log }] of Object.entries({ old, young })) {
          space.register(MergingLog);
          await log.add(side);
          await space.get(merging).add(side);
          await space.get(Log, side).add(side);
        }
        old.space.watch(LOG, { conflict: () => (conflictCount += 1) });
        const { id: youngLineage } = young.ring.lineage;
        expect(youngLineage).not.to.equal(old.ring.lineage.id);

        sim.heal();
        const isMoved = new Promise(resolve => young.ring.on('lineagechange', resolve));
        await young.ring.merge(old.ring.snapshot().self!);
        await isMoved;

        expect(await old.space.get(Log, 'young').add('later')).to.equal(2);
        expect(await young.space.get(Log, 'young').add('last')).to.equal(3);
        expect(await young.space.get(Log, 'old').add('later')).to.equal(2);

        await young.space.get(merging).add('later');
        await old.space.get(merging).add('last');
        const merged = await young.space.get(merging).words();
        expect(merged).to.deep.equal(['old', 'young', 'later', 'last']);

        await young.log.add('later');
        const { state, conflicts } = await old.space.inspect(LOG);
        expect(state.words).to.deep.equal(['old', 'later']);
        expect(conflicts).to.deep.equal([{ words: ['young'] }]);
        await sim.sleep(2_000);
        expect(conflictCount).to.equal(1);
      },
      { hasManyFounders: true, join: FORKING },
    ));
});
