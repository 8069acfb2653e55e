import { expect } from 'chai';
import { runMishaps } from './mishaps.ts';

describe("the mishaps of a vault's operator", () => {
  // In seed 11, the vault changes its runner while a continuation merges into a mended log.
  for (const seed of [1, 2, 11]) {
    it(`lose no confirmed value, and a new device can write afterwards (seed ${seed})`, async () => {
      const { violations, counts } = await runMishaps(seed);
      expect(violations).to.eql([]);
      expect(counts['generations']).to.be.above(2);
    });
  }
});
