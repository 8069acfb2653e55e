import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { SPREAD, untilWhole, withRings } from '../../support/world.ts';

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

const WRITES: Record<string, (ring: Tabring, key: string) => Promise<unknown>> = {
  puts: (ring, key) => ring.put(key, 1),
  transactions: (ring, key) => ring.transaction(tx => tx.put(key, 1)),
};

describe('writes that start together, just after some keys have lost their majority', () => {
  for (const [name, write] of Object.entries(WRITES)) {
    it(`commit the other keys, and leave them readable: ${name}`, () =>
      withRings({ count: 6, degree: 3, slotCount: 16, join: SPREAD }, async ([ring, b, c], sim) => {
        await untilWhole(sim);
        const lost = [b.id, c.id];
        const healthy: string[] = [];
        for (const key of KEYS) {
          const replicas = await ring.replicas(key);
          const lostCount = replicas.filter(({ owner }) => lost.includes(owner.peer)).length;
          if (lostCount < 2) healthy.push(key);
        }
        expect(healthy.length).to.be.within(2, KEYS.length - 2);
        sim.partition([lost]);
        const results = await Promise.allSettled(KEYS.map(key => write(ring, key)));
        expect(KEYS.filter((_, i) => results[i]!.status === 'fulfilled')).to.deep.equal(healthy);
        for (const key of healthy) expect(await ring.get(key)).to.equal(1);
      }));
  }
});
