import { expect } from 'chai';
import { isLong, seedsTo } from '../../../support/scale.ts';
import { runLife } from './life.ts';

describe('the life of a group', () => {
  for (const seed of seedsTo(5)) {
    it(`commits or rejects each edit, and locks nobody out (seed ${seed})`, async () => {
      const { violations, counts } = await runLife(seed);
      expect(violations).to.eql([]);
      expect(counts).to.include({ newLinks: 1 });
      for (const name of ['committed', 'rejected', 'offlineStarts', 'checkedVisits']) {
        expect(counts[name], name).to.be.above(0);
      }
    });
  }

  for (const seed of seedsTo(5)) {
    it(`lists only the rows that both sides of a fork have touched (seed ${seed})`, async () => {
      const { violations } = await runLife(seed, {
        hasOldFolder: true,
        visitCount: isLong ? 40 : 20,
      });
      expect(violations).to.eql([]);
    });
  }
});
