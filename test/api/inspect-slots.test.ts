import assert from 'node:assert/strict';
import { inspectSlots } from '../../src/api/monitoring/inspect-slots.ts';
import { partsOfRings } from '../../src/api/tabring.ts';
import { learningReplicas } from '../../src/core/replication/views/slot-table.ts';
import type { Tabring } from '../../src/index.ts';
import { CONTINUING, NETWORK, until, untilWhole, World } from '../support/world.ts';

const KEYS = Array.from({ length: 60 }, (_, i) => `key ${i}`);

const supervisorOf = (ring: Tabring) => partsOfRings.get(ring)!.supervisor;

function isLearning(ring: Tabring): boolean {
  const { slots } = supervisorOf(ring).session!.driver!.peer.keeper!.parts;
  return [...slots.all()].some(slot => learningReplicas(slot).length > 0);
}

/** The always-on peer loses its disk while the fourth copy of some slots moves from Ann to Bob. */
function duringMove(story: (world: World, ann: Tabring, bob: Tabring) => Promise<void>) {
  const world = new World({ join: CONTINUING, slotCount: 16, network: NETWORK });
  return world.sim.drive(async () => {
    const server = await world.join({ role: 'always-on' });
    const bob = await world.join({ role: 'guest' });
    await world.sim.sleep(120_000);
    const ann = await world.join();
    await untilWhole(world.sim);
    await Promise.all(KEYS.map(key => ann.put(key, key)));
    bob.setRole('member'); // The older member gets the copies.
    await until(world.sim, () => isLearning(bob), { everyMs: 1 });
    world.sim.destroy(server);
    await world.until(() => ann.missing?.canContinue);
    assert.ok(isLearning(bob), 'the move has not ended');
    await story(world, ann, bob);
  });
}

describe('the number of disks, when an always-on peer is lost during a move', () => {
  it('counts the former owner, whose copy a continuation uses', () =>
    duringMove(async (world, ann) => {
      const guest = await world.join({ role: 'guest' });
      const { diskCount, blockedShare } = await inspectSlots(supervisorOf(guest), {});
      assert.deepEqual([diskCount, blockedShare], [1, 1]);
      await ann.continueWithout({ forGood: true });
      assert.deepEqual(await Promise.all(KEYS.map(key => ann.get(key))), KEYS);
    }));

  it('is zero if the former owner is away too', () =>
    duringMove(async (world, ann, bob) => {
      world.sim.crash(ann);
      assert.equal((await inspectSlots(supervisorOf(bob), {})).diskCount, 0);
    }));
});

describe('the number of disks, when an always-on peer is lost after all moves', () => {
  it('leaves out a former owner, which has dropped its copy', () => {
    const world = new World({ join: CONTINUING, slotCount: 16, network: NETWORK });
    return world.sim.drive(async () => {
      // Two of the three keep a cell beside the always-on peer.
      const [ann] = await world.joinAll(3);
      await untilWhole(world.sim);
      await Promise.all(KEYS.map(key => ann.put(key, key)));
      const server = await world.join({ role: 'always-on' });
      await world.sim.sleep(120_000);

      world.sim.destroy(server);
      await world.until(() => ann.missing?.canContinue);
      const guest = await world.join({ role: 'guest' });
      assert.equal((await inspectSlots(supervisorOf(guest), {})).diskCount, 2);
    });
  });
});
