import { expect } from 'chai';
import { olderCores } from '../../support/older-core.ts';
import { World } from '../../support/world.ts';

const KEYS = ['same', 'changed', 'deleted', 'added'];

/**
 * Bob is cut off from two browsers, continues, and changes keys. The peers of the `older` network run release 0.5.0. The
 * former one includes the peer that Bob's browser keeps there, because that one may receive the merge.
 */
function reunite(older: 'new' | 'former', forGood: boolean) {
  const former = new Set<string>();
  const olderCore = olderCores('56a692f7', () => true);
  const world = new World({
    coreOf(host, environment) {
      if (former.size < 3) former.add(environment.peer);
      const side = former.has(environment.peer) ? 'former' : 'new';
      return side === older ? olderCore(host, environment) : null;
    },
  });
  const { sim } = world;
  const story = async () => {
    const [ann, , bob] = await world.joinAll(3);
    for (const key of KEYS.slice(0, -1)) await ann.put(key, 'Ann');
    await sim.sleep(10_000);
    world.cut(bob);
    await world.until(() => bob.missing?.canContinue);
    await bob.continueWithout({ forGood });
    await Promise.all([bob.put('changed', 'Bob'), bob.delete('deleted'), bob.put('added', 'Bob')]);
    sim.heal();
    await world.until(() => bob.lineage.id === ann.lineage.id, 120_000);
    const values = await Promise.all(KEYS.map(key => ann.get(key)));
    return { values, conflicts: await ann.conflicts() };
  };
  return sim.drive(story, { withinMs: 900_000 });
}

describe('a merge with tabs of release 0.5.0 applies the changes of one side (simulated)', function () {
  this.timeout(60_000);
  const expected = { values: ['Ann', 'Bob', undefined, 'Bob'], conflicts: [] };

  it('if such a tab sends them', async () => {
    expect(await reunite('new', false)).to.deep.equal(expected);
  });

  it('if such a tab receives them', async () => {
    expect(await reunite('former', false)).to.deep.equal(expected);
  });

  it('if such tabs return after that side has continued for good', async () => {
    expect(await reunite('former', true)).to.deep.equal(expected);
  });
});
