import assert from 'node:assert/strict';
import type { Tabring } from '../../src/index.ts';
import { backUp } from '../../src/snapshots/index.ts';
import { JOIN, untilWhole, withRings, World } from '../support/world.ts';
import { bytesOf, restoredTab } from './world.ts';

const KEYS = Array.from({ length: 24 }, (_, i) => `key ${i}`);
const HOME = { network: 'home', secret: 'the secret of this family' };

const degreeOf = (ring: Tabring): number => ring.snapshot().replicas.degree;
const fill = (ring: Tabring) => Promise.all(KEYS.map(key => ring.put(key, key)));
const readAll = (ring: Tabring) => Promise.all(KEYS.map(key => ring.get(key)));

describe('the number of replicas', () => {
  it('is changed by a restore, which the open tabs adopt', () =>
    withRings({ count: 2, join: { ...JOIN, replicationDegree: 4 } }, async ([ann, bob], sim) => {
      await fill(ann);
      const snapshot = await bytesOf(backUp(ann));
      const { tab } = await restoredTab(sim, snapshot, { replace: true, replicationDegree: 6 });
      const restored = await sim.join(JOIN, { tab });
      await sim.sleep(30_000);
      await untilWhole(sim);

      assert.deepEqual([ann, bob, restored].map(degreeOf), [6, 6, 6]);
      assert.deepEqual(await readAll(bob), KEYS);
    }));

  it('is four in a network that is founded with a vault', () => {
    const { sim } = new World();
    return sim.drive(async () => {
      assert.equal(degreeOf(await sim.join({ ...HOME, vault: true })), 4);
    });
  });

  it('stays six when a vault is added, which then serves a new device alone', () => {
    const { sim } = new World();
    return sim.drive(async () => {
      const ann = await sim.join(HOME);
      await fill(ann);
      const bob = await sim.join({ ...HOME, vault: true });
      await sim.sleep(30_000);
      for (const ring of [ann, bob]) sim.crash(ring);
      await sim.sleep(30_000);

      const cy = await sim.join(HOME);
      assert.deepEqual(await readAll(cy), KEYS);
      await fill(cy);
      assert.equal(degreeOf(cy), 6);
    });
  });
});
