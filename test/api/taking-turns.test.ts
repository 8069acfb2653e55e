import assert from 'node:assert/strict';
import type { JoinOptions, Tabring, Value } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';

type Name = 'ann' | 'bob' | 'cem';

/** Three browsers that have founded a network together. Ann has left last, so she can work alone. */
class Group {
  readonly sim = new Simulation({ seed: 10, slotCount: 4, hasCodec: false });
  readonly rings = {} as Record<Name, Tabring>;

  run(options: Partial<JoinOptions>, story: () => Promise<void>): Promise<void> {
    const whole = async (): Promise<void> => {
      for (const name of ['ann', 'bob', 'cem'] as const) {
        this.rings[name] = await this.sim.join({ network: 'turns', role: 'member', ...options });
        await this.sim.sleep(3_000);
      }
      await this.sim.sleep(10_000);
      await this.rings.ann.put('key', 0);
      await this.close('cem', 'bob', 'ann');
      await story();
    };
    return this.sim.drive(whole, { withinMs: 3_600_000 });
  }

  async open(...names: Name[]): Promise<void> {
    for (const name of names) this.rings[name] = await this.sim.reload(this.rings[name]);
    await this.sim.sleep(60_000);
  }

  async close(...names: Name[]): Promise<void> {
    for (const name of names) {
      await this.sim.sleep(3_000);
      this.sim.close(this.rings[name]);
    }
    await this.sim.sleep(5_000);
  }
}

describe('people who take turns', () => {
  it('get no conflict for a key that only one of them writes', () => {
    const group = new Group();
    const days: Name[][] = [
      ['bob'],
      ['bob', 'cem'],
      ['ann', 'cem'],
      ['ann'],
      ['bob', 'cem'],
      ['ann'],
      ['bob'],
    ];
    return group.run({ onMajorityLoss: 'continue', continueAfterMs: 5_000 }, async () => {
      for (const [day, names] of days.entries()) {
        await group.open(...names);
        if (names.includes('bob')) await group.rings.bob.put('note', day);
        await group.close(...names);
      }
      await group.open('ann', 'bob', 'cem');
      assert.equal(await group.rings.ann.get('note'), 6);
      assert.deepEqual(await group.rings.ann.conflicts(), []);
    });
  });

  it('continue from their own replica after hearing of later owners who are offline', () => {
    const group = new Group();
    const { rings, sim } = group;
    return group.run({ mayContinue: true }, async () => {
      await group.open('ann', 'bob', 'cem');
      const witness = await sim.join({ network: 'turns', role: 'guest' });
      sim.crash(rings.ann);
      await sim.sleep(120_000);
      await group.close('cem');
      await sim.sleep(120_000);
      assert.equal(await witness.get('key'), 0);
      sim.crash(rings.bob);
      await group.open('ann');
      assert.equal(rings.ann.missing?.copy?.lackingShare, 0);
      await rings.ann.continueWithout();
      assert.equal(await rings.ann.get('key'), 0);
      assert.equal(await rings.ann.get('never written'), undefined);
    });
  });

  it('continue from their own replica after meeting one later owner, who leaves', () => {
    const group = new Group();
    const { rings, sim } = group;
    return group.run({ mayContinue: true }, async () => {
      await group.open('ann', 'bob', 'cem');
      await group.close('bob');
      await sim.sleep(200_000);
      const dia = await sim.join({ network: 'turns', role: 'member', mayContinue: true });
      await sim.sleep(200_000);
      for (const ring of [rings.ann, rings.cem, dia]) sim.crash(ring);
      await group.open('cem', 'bob');
      assert.equal(rings.bob.missing?.reason, 'majority');
      sim.crash(rings.cem);
      await sim.sleep(30_000);
      await rings.bob.continueWithout();
      assert.equal(await rings.bob.get('never written'), undefined);
      assert.equal(await rings.bob.get('key'), 0);
    });
  });

  it('rejoin the network from a continuation that has lost its own majority', () => {
    const group = new Group();
    const { rings, sim } = group;
    return group.run({ mayContinue: true }, async () => {
      await group.open('bob', 'cem');
      await Promise.all([rings.bob.continueWithout(), rings.cem.continueWithout()]);
      await sim.sleep(30_000);
      await rings.bob.put('key', 1);
      await group.close('bob', 'cem');
      await group.open('ann', 'bob');
      assert.deepEqual([await rings.ann.get('key'), await rings.bob.get('key')], [1, 1]);
    });
  });

  it('do not revive a merged network with a store that the merge has emptied', () => {
    const group = new Group();
    const { rings, sim } = group;
    return group.run({ mayContinue: true, mayFound: 'always' }, async () => {
      await group.open('bob', 'cem');
      await Promise.all([rings.bob.continueWithout(), rings.cem.continueWithout()]);
      await sim.sleep(30_000);
      const merged = rings.cem.lineage.id;
      await group.close('cem');
      const emptied = sim.tabOf(rings.bob).store;
      rings.ann = await sim.reload(rings.ann);
      while (emptied.get('meta', 'place')) await sim.sleep(1);
      for (const name of ['bob', 'ann'] as const) sim.crash(rings[name]);
      await group.open('cem', 'bob');
      assert.notEqual(rings.bob.lineage.id, merged);
      if (rings.bob.missing) await rings.bob.continueWithout();
      await rings.bob.put('key', 'later');
      await group.open('ann');
      assert.equal(await rings.ann.get('key'), 'later');
    });
  });

  it('observe a row that the network gets only after the merge', () => {
    const group = new Group();
    const { rings, sim } = group;
    return group.run({ mayContinue: true }, async () => {
      await group.open('bob');
      await rings.bob.continueWithout();
      const shown = new Map<string, Value | undefined>();
      // These notes never travel, as the rows of a collection do not until it applies them.
      const notesOf = (ring: Tabring) => ring.partition('tabring/reunions');
      notesOf(rings.bob).observe({ prefix: 'mine' }, changes => {
        for (const { sortKey, value } of changes) shown.set(sortKey, value);
      });
      await notesOf(rings.bob).put('mine', 'before');
      await group.open('ann');
      assert.deepEqual([...shown], [['mine', undefined]]);
      await notesOf(rings.ann).put('mine', 'after');
      await sim.sleep(2_000);
      assert.deepEqual([...shown], [['mine', 'after']]);
    });
  });
});
