import { expect } from 'chai';
import { runMishaps } from './mishaps.ts';

describe("the mishaps of a vault's operator", () => {
  for (let seed = 1; seed <= 2; seed++) {
    it(`lose no confirmed value, and a new device can write afterwards (seed ${seed})`, async () => {
      const { violations, counts } = await runMishaps(seed);
      expect(violations).to.eql([]);
      expect(counts['generations']).to.be.above(2);
    });
  }
});
