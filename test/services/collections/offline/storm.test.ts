import { expect } from 'chai';
import { isLong } from '../../../support/scale.ts';
import { runStorm } from './storm/storm.ts';

/** `npm run sim -- offline` runs hundreds of seeds. */
describe('offline collections in a storm', () => {
  for (const seed of isLong ? [1, 2, 3, 4, 5, 6, 7, 8] : [1, 2]) {
    it(`commit or reject each saved action once, in order (seed ${seed})`, async () => {
      const report = await runStorm(seed);
      expect(report.violations).to.deep.equal([]);
      expect(report.counts['offlineActions'], 'too mild a storm').to.be.above(0);
      if (isLong) expect(await runStorm(seed), 'a seed repeats its run').to.deep.equal(report);
    });
  }
});
