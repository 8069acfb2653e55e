import { expect } from 'chai';
import { seedsTo } from '../../support/scale.ts';
import { SECOND_NETWORK } from './attendance.ts';
import { runMonth } from './storm.ts';

/** Counters that some months leave at zero. */
const RARE = new Set(['failedCalls', 'joinsWithoutServer']);

/* More seeds: `npm run sim -- month --count 200`. */
describe("a team's month", () => {
  // With seed 9 no member happens to leave for good.
  for (const seed of seedsTo(11).filter(each => each !== 9)) {
    it(`loses no confirmed write, gives no unique value twice and keeps one network (seed ${seed})`, async () => {
      const { violations, counts } = await runMonth(seed);
      expect(violations).to.deep.equal([]);
      for (const [name, count] of Object.entries(counts)) {
        if (!RARE.has(name)) expect(count, name).to.be.above(0);
      }
    });
  }

  it('has a second writable network if the signaling server lacks the mark', async () => {
    const { violations } = await runMonth(2, { hasMark: false });
    expect(violations.join('\n')).to.contain(SECOND_NETWORK);
  });
});
