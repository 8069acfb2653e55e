import assert from 'node:assert/strict';
import { deliveryName, inboxOf } from '../../../src/core/replication/lineage/changes/names.ts';
import { DELIVERIES } from '../../../src/kit/changes.ts';
import { readPending } from '../../../src/services/collections/ring/merges/row-steps.ts';
import { CONTINUING, until, withRings } from '../../support/world.ts';

describe('a delivery that has not ended', () => {
  it('keeps its records, although its sender counts as merged after a continuation for good', () =>
    withRings({ count: 2, join: CONTINUING }, async ([other, ring], sim) => {
      const from = ring.lineage.id;
      sim.crash(other);
      await until(sim, () => ring.missing?.canContinue === true, { withinMs: 60_000 });
      await ring.continueWithout({ forGood: true });
      assert.equal(await ring.lineage.hasMerged(from), true);
      const delivery = deliveryName(from, ring.lineage.id);
      const [inbox, prefix] = inboxOf('cards', 'a');
      const part = { kind: 'inherited', author: 'ann', stamp: 1, before: null, after: null };
      await ring.partition(inbox).put(`${prefix}1`, { row: 'a', from, hops: [delivery], ...part });
      const obsolete = async (): Promise<boolean[]> =>
        (await readPending(ring, 'cards')).flatMap(row => row.groups.map(one => one.isObsolete));
      assert.deepEqual(await obsolete(), []);
      await ring.partition(DELIVERIES).put(deliveryName(from, '1/another'), true);
      assert.deepEqual(await obsolete(), [true]);
      await ring.partition(DELIVERIES).put(delivery, true);
      assert.deepEqual(await obsolete(), [false]);
    }));
});
