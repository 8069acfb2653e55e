import { expect } from 'chai';
import { isLong } from '../../../support/scale.ts';
import { runStorm } from './storm.ts';

/* More seeds: `npm run sim -- objects --count 500`. */
describe('objects under all faults', () => {
  for (let seed = 2; seed <= (isLong ? 20 : 2); seed++) {
    it(`run each call, post and alarm once, and keep the money (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['faults']).to.be.above(0);
      expect(counts['wrongClocks']).to.be.above(1);
      expect(counts['applied']).to.be.above(0);
    });
  }
});
