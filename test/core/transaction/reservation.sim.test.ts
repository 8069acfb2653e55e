// Goal: a large transaction pays for a reservation only where a peer of release 0.4.0 may be or become an owner.
// Method: each way takes the same time, so the duration of a commit counts its round trips.
import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { PLAN_ITEMS_MAX } from '../../../src/core/replication/locks/plan.ts';
import { Simulation } from '../../../src/simulation/index.ts';

const WAY_MS = 75;

describe('a transaction with a large plan (simulated)', () => {
  it('commits in one round trip, and in two once its tab knows of an earlier release', async () => {
    const latency = { type: 'uniform', minMs: WAY_MS, maxMs: WAY_MS } as const;
    const sim = new Simulation({ seed: 1, slotCount: 4, network: { latency } });
    await sim.drive(async () => {
      const open = () => sim.join({ network: 'large', role: 'member' });
      const [ring, other] = [await open(), await open(), await open()];
      await sim.sleep(20_000);

      const tripsOf = async (name: string): Promise<number> => {
        const beganMs = sim.nowMs;
        await ring.transaction(tx => {
          for (let at = 0; at <= PLAN_ITEMS_MAX; at++) tx.put(`${name} ${at}`, at);
        });
        const trips = Math.round((sim.nowMs - beganMs) / (2 * WAY_MS));
        expect(await other.get(`${name} ${PLAN_ITEMS_MAX}`)).to.equal(PLAN_ITEMS_MAX);
        await sim.sleep(5_000);
        return trips;
      };
      const amongRecent = await tripsOf('first');
      sim.tabOf(ring).peer?.roster.learn('older' as PeerId, null);
      expect([amongRecent, await tripsOf('second')]).to.eql([1, 2]);
    });
  });
});
