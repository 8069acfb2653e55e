import { expect } from 'chai';
import { collection } from '../../../src/services/collections/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { long } from '../../support/scale.ts';
import { SPREAD, World } from '../../support/world.ts';
import { runStorm } from './storm.ts';

/** Ann deletes a key and one of two rows. Dia's tab of release 0.5.0 continues, and edits all three. Returns the conflicts. */
function editDeleted(hasSplit: boolean): Promise<unknown[]> {
  const world = new World({ coreOf: olderCores('56a692f7', host => host.profile.label === 'dia') });
  const { sim } = world;
  const story = async (): Promise<unknown[]> => {
    const [ann, bob] = await world.joinAll(2);
    const dia = await world.join({ label: 'dia' });
    const [anns, dias] = [collection(ann, 'cards'), collection(dia, 'cards')];
    await anns.insertAll([{ id: 900 }, { id: 901 }]);
    await ann.put('note', 'first');
    await sim.sleep(10_000);
    const former = dia.id;
    world.cut(dia);
    await world.until(() => dia.missing?.canContinue);
    await dia.continueWithout();
    await dia.put('note', 'Dia');
    for (const id of [900, 901]) await dias.put({ id, by: 'Dia' });
    if (hasSplit) await anns.insertAll(Array.from({ length: 300 }, (_, id) => ({ id })));
    await Promise.all([ann.delete('note'), anns.delete(900)]);
    await sim.sleep(150_000); // Deletions are forgotten by then.
    // Her former peer stays away. If it received the merge, only release 0.5.0 would take part, and that lists nothing.
    sim.heal();
    for (const other of [ann.id, bob.id, dia.id]) {
      sim.block(former, other);
      sim.block(other, former);
    }
    await world.until(() => dia.lineage.id === ann.lineage.id, 120_000);
    await anns.ready();
    return (await ann.conflicts()).map(({ key, kept, other }) => ({ key, kept, other }));
  };
  return sim.drive(story, { withinMs: 900_000 });
}

describe('people who continue with tabs of release 0.5.0 (simulated)', function () {
  this.timeout(600_000);

  it('find the value listed that such a tab has overwritten without a copy of its slot', () => {
    const coreOf = olderCores('56a692f7', host => host.profile.label === 'dia');
    const world = new World({ coreOf, join: SPREAD, slotCount: 16 });
    const { sim } = world;
    const story = async (): Promise<void> => {
      const [ann] = await world.joinAll(5);
      const dia = await world.join({ label: 'dia' });
      await sim.sleep(10_000);
      const { parts, placement } = sim.tabOf(dia).peer!.keeper!;
      const key = Array.from({ length: 64 }, (_, at) => `note ${at}`).find(
        one => !parts.slots.view(placement.slotOf(one))?.owners.includes(dia.id),
      )!;
      await ann.put(key, 'Ann');
      world.cut(dia);
      await world.until(() => dia.missing?.canContinue);
      await dia.continueWithout();
      await dia.put(key, 'Dia');
      sim.heal();
      await world.until(() => dia.lineage.id === ann.lineage.id, 120_000);
      const conflicts = await ann.conflicts();
      expect(conflicts.map(({ kept, other }) => [kept, other])).to.deep.include(['Dia', 'Ann']);
    };
    return sim.drive(story, { withinMs: 900_000 });
  });

  it('find a forgotten deletion listed if such a tab has edited the value', async () => {
    expect(await editDeleted(false)).to.have.deep.members([
      { key: 'note', kept: 'Dia', other: undefined },
      { key: 900, kept: { id: 900, by: 'Dia' }, other: undefined },
    ]);
  });

  it('find their edits listed if a split in the staying network has moved the rows', async () => {
    expect(await editDeleted(true)).to.have.deep.members([
      { key: 'note', kept: 'Dia', other: undefined },
      { key: 900, kept: undefined, other: { id: 900, by: 'Dia' } },
      { key: 901, kept: { id: 901 }, other: { id: 901, by: 'Dia' } },
    ]);
  });

  long(it)('lose changes if all tabs are of that release', async () => {
    const { violations } = await runStorm(10, { coreOf: olderCores('56a692f7', () => true) });
    expect(violations.join()).to.include('is lost');
  });
});
