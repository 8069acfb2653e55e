import assert from 'node:assert/strict';
import { partitionOfConflict } from '../../src/core/replication/lineage/changes/conflicts.ts';
import type { Tabring } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { FORKING, untilWhole } from '../support/world.ts';

/** Runs the test in a network of four tabs, after a merge that has listed this many keys. */
function withConflicts(
  count: number,
  test: (sim: Simulation, rings: Tabring[]) => Promise<void>,
): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false });
  return sim.drive(
    async () => {
      const rings: Tabring[] = [];
      while (rings.length < 4) rings.push(await sim.join(FORKING));
      await untilWhole(sim);
      const [ring, alone] = [rings[0]!, rings[3]!];
      sim.partition([[sim.tabOf(alone).id]]);
      await sim.sleep(15_000);
      await alone.continueWithout();
      const keys = Array.from({ length: count }, (_, at) => `k${at}`);
      await Promise.all(
        keys.flatMap(key => [ring.put(key, 'kept'), alone.put(key, `other ${key}`)]),
      );
      sim.heal();
      while (alone.lineage.id !== ring.lineage.id) await sim.sleep(1_000);
      await untilWhole(sim);
      await test(sim, rings);
    },
    { withinMs: 600_000 },
  );
}

describe('the list of conflicts', () => {
  it('does not show a conflict that is being resolved as a deletion', () =>
    withConflicts(8, async (sim, [one, two]) => {
      for (const [at, { id }] of (await one!.conflicts()).entries()) {
        const [listed] = await Promise.all([
          sim.sleep(at * 20).then(() => one!.conflicts()),
          two!.resolveConflict(id),
        ]);
        for (const { key, other } of listed) assert.equal(other, `other ${key}`);
      }
      assert.deepEqual(await one!.conflicts(), []);
    }));

  it('reaches an observer whose tab is cut off while it reads', () =>
    withConflicts(2, async (sim, [one, two]) => {
      let count = 0;
      one!.observeConflicts(conflicts => (count = conflicts.length));
      await sim.sleep(10_000);
      assert.equal(count, 2);
      const [first] = await two!.conflicts();
      const stop = one!
        .partition(partitionOfConflict(first!.id.slice(0, 36)))
        .observe({}, changes => {
          if (changes.some(({ value }) => value === undefined)) {
            sim.partition([[sim.tabOf(one!).id]]);
          }
        });
      await two!.resolveConflict(first!.id);
      await sim.sleep(60_000);
      assert.equal(count, 2, 'the read was not cut off');
      stop();
      sim.heal();
      await sim.sleep(60_000);
      assert.equal(count, 1);
    }));
});
