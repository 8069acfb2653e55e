import { expect } from 'chai';
import { isLong, seedsTo } from '../../support/scale.ts';
import { runStorm } from './storm.ts';

/* More seeds: `npm run sim -- turnover --count 100`, also with `--older`. */
describe('transactions in a crowd', function () {
  this.timeout(120_000);

  for (const seed of isLong ? seedsTo(10) : [2]) {
    it(`are strictly serializable, and succeed while a majority lives (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['committed']).to.be.above(20);
      expect(counts['ownerCrashes']! + counts['blocks']!, 'too mild a storm').to.be.above(0);
    });
  }

  for (const seed of seedsTo(4)) {
    it(`do the same beside owners of release 0.9.0 (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, { hasOlder: true });
      expect(violations).to.deep.equal([]);
      expect(counts['committed']).to.be.above(20);
      expect(counts['olderOwners']).to.be.above(0);
    });
  }
});
