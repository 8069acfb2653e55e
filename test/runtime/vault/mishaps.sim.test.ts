import { expect } from 'chai';
import { long } from '../../support/scale.ts';
import { runMishaps } from './mishaps.ts';

describe("the mishaps of a vault's operator", () => {
  for (const seed of [1, 2, 11]) {
    const test = seed === 11 ? long(it) : it;

    test(`lose no confirmed value, and a new device can write afterwards (seed ${seed})`, async () => {
      const { violations, counts } = await runMishaps(seed);
      expect(violations).to.eql([]);
      expect(counts['generations']).to.be.above(2);
    });
  }
});
