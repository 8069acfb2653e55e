import { expect } from 'chai';
import { isLong } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

/** In seed 15, a restored network returns to the one that has continued it for good. */
const SEEDS = isLong ? Array.from({ length: 30 }, (_, at) => at + 1) : [1, 2, 15];

describe('people who continue, while backups replace their network (simulated)', function () {
  this.timeout(600_000);

  for (const seed of SEEDS) {
    it(`keep the latest restore and the later writes (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, { hasRestores: true });
      expect(violations).to.deep.equal([]);
      expect(counts['restores']).to.be.above(0);
    });
  }
});
