import { expect } from 'chai';
import { REPLICA_CONFIG } from '../../../src/core/replication/replica-contract.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { withRings } from '../../support/world.ts';

/** Two tabs of one browser: the first holds all cells, and the second has no copy. */
const BROWSER = { count: 2, isOneBrowser: true };
const PATIENT = { timeoutMs: 120_000 };

/** Resolves to whether the tab has handed everything over, and to the time that it has stayed for that. */
async function leave(sim: Simulation, ring: Tabring): Promise<{ isComplete: boolean; ms: number }> {
  let isComplete = false;
  let sinceMs = NaN;
  sim.onEvent.push((_, event) => {
    if (event.type === 'ring.handedOver') sinceMs = sim.nowMs;
    if (event.type === 'replica.drained') isComplete = event.isComplete;
  });
  await ring.leave(PATIENT);
  return { isComplete, ms: sim.nowMs - sinceMs };
}

describe('a leaving holder', () => {
  it('stays while a slow sibling takes its cells step by step', () => {
    const latency = { type: 'uniform', minMs: 650, maxMs: 650 } as const;
    return withRings({ ...BROWSER, network: { latency } }, async ([holder, heir], sim) => {
      const { isComplete, ms } = await leave(sim, holder);
      expect(ms, 'too mild a test').to.be.above(REPLICA_CONFIG.drainMs);
      expect(isComplete).to.equal(true);
      await heir.put('key', 'value');
    });
  });

  it('stays while a sibling copies its data portion by portion', () => {
    const latency = { type: 'uniform', minMs: 100, maxMs: 100 } as const;
    const options = {
      ...BROWSER,
      network: { latency },
      config: { replicas: { portionItemsMax: 1 } },
    };
    return withRings(options, async ([holder, heir], sim) => {
      const keys = Array.from({ length: 100 }, (_, i) => `key ${i}`);
      await Promise.all(keys.map(key => holder.put(key, key)));
      const { isComplete, ms } = await leave(sim, holder);
      expect(ms, 'too mild a test').to.be.above(REPLICA_CONFIG.drainMs);
      expect(isComplete).to.equal(true);
      expect(await Promise.all(keys.map(key => heir.get(key)))).to.deep.equal(keys);
    });
  });

  it('gives up before its timeout if no peer takes over its cells', () =>
    withRings(BROWSER, async ([holder, other], sim) => {
      other.setRole('guest');
      const { isComplete, ms } = await leave(sim, holder);
      expect(isComplete).to.equal(false);
      expect(ms).to.be.below(2 * REPLICA_CONFIG.drainMs);
    }));
});
