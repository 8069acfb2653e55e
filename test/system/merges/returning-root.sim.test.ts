import { expect } from 'chai';
import type { PeerId } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { World } from '../../support/world.ts';
import { idsIn, People } from './people.ts';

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

describe('a replaced network that meets a continuation of its replacement (simulated)', function () {
  this.timeout(120_000);

  /** Bob and Dia remain in a network that Ann replaces. Cem's deletions must reach Ann through them. */
  function deleteInBetween(people: People, prepare: () => Promise<unknown>): Promise<unknown> {
    return people.play(async () => {
      await prepare();
      const first = await people.come('ann');
      await first.continueWithout({ forGood: true });
      await people.come('cem');
      await Promise.all([first.put('key', 'new'), collection(first, 'list').insert({ id: 1 })]);
      await people.crash('ann', 'cem');
      await people.continueAlone('cem', async ring => {
        await ring.delete('key');
        await collection(ring, 'list').delete(1);
      });
      const former = await people.come('bob');
      await people.come('dia');
      const cem = await people.come('cem');
      await people.until(() => cem.lineage.id === former.lineage.id, 60_000);
      const ann = await people.come('ann');
      const isUnited = (): boolean => [cem, former].every(one => one.lineage.id === ann.lineage.id);
      await people.until(isUnited, 120_000);
      const list = collection(ann, 'list');
      expect([await ann.get('key'), await idsIn(list)]).to.deep.equal([undefined, []]);
    });
  }

  it('gives way although it is larger', () => {
    const people = new People();
    return deleteInBetween(people, async () => {
      for (const who of ['ann', 'bob', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'dia');
      await people.sim.sleep(600_000);
    });
  });

  it('gives way although it has continued for good itself', () => {
    const people = new People({ epochMs: EPOCH_MS });
    return deleteInBetween(people, async () => {
      for (const who of ['ann', 'zoe']) await people.come(who);
      await people.crash('ann', 'zoe');
      await (await people.come('ann')).continueWithout({ forGood: true });
      for (const who of ['bob', 'dia']) await people.come(who);
      await people.crash('ann', 'bob', 'dia');
    });
  });
});
