import { expect } from 'chai';
import { isLong, long, seedsTo } from '../../../support/scale.ts';
import { runLife } from './life.ts';

const visitCount = isLong ? 40 : 16;

/** A visit with a locked screen is not checked for its answers, so phones have lives of their own. */
const without = ['phones'] as const;

describe('the life of a group', function () {
  this.timeout(120_000);

  for (const seed of seedsTo(5)) {
    it(`commits or rejects each edit, and locks nobody out (seed ${seed})`, async () => {
      const { violations, counts } = await runLife(seed, { visitCount, without });
      expect(violations).to.eql([]);
      expect(counts).to.include({ newLinks: 1 });
      for (const name of [
        'committed',
        'rejected',
        'offlineStarts',
        'checkedVisits',
        'lowDiskVisits',
      ]) {
        expect(counts[name], name).to.be.above(0);
      }
    });
  }

  // ../stamps.sim.test.ts has scripted forks.
  for (const seed of seedsTo(5)) {
    long(it)(
      `lists only the rows that both sides of a fork have touched (seed ${seed})`,
      async () => {
        const { violations } = await runLife(seed, { visitCount, without, hasOldFolder: true });
        expect(violations).to.eql([]);
      },
    );
  }

  // The first life with one more fault. test/api/phones/storm.sim.test.ts locks screens at any moment.
  for (const seed of seedsTo(5)) {
    long(it)(`commits or rejects each edit while screens are locked (seed ${seed})`, async () => {
      const { violations, counts } = await runLife(seed, { visitCount });
      expect(violations).to.eql([]);
      expect(counts['locks']).to.be.above(0);
    });
  }
});
