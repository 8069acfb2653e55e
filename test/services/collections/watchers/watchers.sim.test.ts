import { expect } from 'chai';
import { olderCores } from '../../../support/older-core.ts';
import { isLong, seedsTo } from '../../../support/scale.ts';
import { runStorm } from './storm.ts';

describe('a crowd that observes two runs and a join, while owners crash and runs split', function () {
  this.timeout(120_000);

  // In seed 12 the owner that reports crashes, and a run is split.
  for (const seed of isLong ? seedsTo(50) : [12]) {
    it(`shows only states that existed, and ends current (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['passedOn']).to.be.above(0);
    });
  }

  it('does the same beside tabs of release 0.9.0', async () => {
    const { violations } = await runStorm(1, { coreOf: olderCores('20463286') });
    expect(violations).to.deep.equal([]);
  });
});
