import { expect } from 'chai';
import { isLong } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

describe('people who continue, while backups replace their network (simulated)', function () {
  this.timeout(600_000);

  for (let seed = 1; seed <= (isLong ? 30 : 2); seed++) {
    it(`keep the latest restore and the later writes (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, { hasRestores: true });
      expect(violations).to.deep.equal([]);
      expect(counts['restores']).to.be.above(0);
    });
  }
});
