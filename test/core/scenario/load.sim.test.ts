import { expect } from 'chai';
import { runLoad } from '../../simulation/workloads/load-run.ts';
import { long, sample } from '../../support/scale.ts';

/**
 * Goal: more work than a ring can carry does it no harm. Method: tabs with processors, of other speeds in
 * each run, get imports, clients, large transactions and reads at once; nothing else goes wrong. So every call
 * must succeed, nobody may be taken for gone, and five seconds later all must be as fast as before.
 */
describe('an overloaded ring (simulated)', () => {
  // With a slow page among them: 2, 6, 10, 23. Everybody observes what is written: 3, 6, 22, 23, 28.
  for (const seed of sample([10, 6, 28, 2, 3, 5, 7, 11, 21, 22, 23, 26])) {
    const test = seed === 6 ? it : long(it);

    test(`completes all calls, and recovers afterwards (seed ${seed})`, () => {
      const { found, calls } = runLoad({ seed });
      expect(found).to.deep.equal([]);
      expect(calls).to.be.above(100);
    });
  }

  it('produces the same trace for the same seed', () => {
    expect(runLoad({ seed: 7 }).traceHash).to.equal(runLoad({ seed: 7 }).traceHash);
  });
});
