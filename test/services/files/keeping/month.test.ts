import { expect } from 'chai';
import { seedsTo } from '../../../support/scale.ts';
import { runMonth } from './month.ts';

const FAULTS = [
  'wipes',
  'departures',
  'wrongClocks',
  'frees',
  'flippedBits',
  'conflicts',
  'failedCalls',
  'drops',
  'deletions',
  'spreadChecks',
];

describe('a month of keeping (on a model of the ring)', () => {
  const sums: Record<string, number> = {};

  for (const seed of seedsTo(40)) {
    it(`loses no file that had time to spread, and leaves no garbage (seed ${seed})`, async () => {
      const { violations, counts } = await runMonth(seed);
      expect(violations).to.eql([]);
      for (const name of FAULTS) sums[name] = (sums[name] ?? 0) + (counts[name] ?? 0);
    });
  }

  it('met every kind of fault in those seeds', () => {
    expect(FAULTS.filter(name => !sums[name])).to.eql([]);
  });
});
