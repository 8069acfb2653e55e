import { expect } from 'chai';
import { olderCores } from '../../support/older-core.ts';
import { isLong } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

describe('people who work on different days, and continue (simulated)', function () {
  this.timeout(600_000);

  for (let seed = 1; seed <= (isLong ? 60 : 10); seed++) {
    it(`lose no confirmed change (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['continuations']).to.be.above(0);
    });
  }

  for (let seed = 1; seed <= (isLong ? 30 : 2); seed++) {
    it(`keep the latest restore and the later writes (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, { hasRestores: true });
      expect(violations).to.deep.equal([]);
      expect(counts['restores']).to.be.above(0);
    });
  }

  it('lose changes with the merge of release 0.5.0', async () => {
    const { violations } = await runStorm(10, { coreOf: olderCores('56a692f7', () => true) });
    expect(violations.join()).to.include('is lost');
  });
});
