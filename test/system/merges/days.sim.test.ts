import { expect } from 'chai';
import { seedsTo } from '../../support/scale.ts';
import { allowWarning } from '../../support/warnings.ts';
import { runStorm } from './storm.ts';

describe('people who work on different days, and continue (simulated)', function () {
  this.timeout(600_000);
  allowWarning(/rows of cards have lost to other rows with the same keys/);

  for (const seed of seedsTo(60)) {
    it(`lose no confirmed change (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['continuations']).to.be.above(0);
    });
  }
});
