import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { People } from './people.ts';

const insert = (ring: Tabring, ...keys: string[]) =>
  ring.transaction(tx => keys.forEach(key => tx.put(key, 'inserted')));

describe('of two continuations of one network (simulated)', function () {
  this.timeout(120_000);

  it('the later copy stays, although the other tab repeats its last commit when it returns', () => {
    const people = new People();
    return people.play(async () => {
      const ann = await people.come('ann');
      const bob = await people.come('bob');
      await people.come('cem');
      await people.come('dia');
      await insert(ann, 'one', 'two');
      await people.sim.sleep(1_000);
      people.sim.crash(ann);
      await people.sim.sleep(120_000);
      await insert(bob, 'key', 'other');
      await people.crash('bob', 'cem', 'dia');
      await people.continueAlone('bob', ring => ring.put('key', 'edited'));
      await people.continueAlone('ann', async () => {});
      const rings = [await people.come('ann'), await people.come('bob')] as const;
      await people.until(() => rings[0].lineage.id === rings[1].lineage.id, 60_000);
      expect([await rings[0].get('key'), await rings[0].conflicts()]).to.deep.equal(['edited', []]);
    });
  });
});
