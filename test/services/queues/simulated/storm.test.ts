import { expect } from 'chai';
import { isLong, long, seedsTo } from '../../../support/scale.ts';
import { runManyMessages, type Sample } from './many-messages.ts';
import { runStorm } from './storm.ts';

/** A few runs; `npm run sim -- queues` makes hundreds, and larger ones. */
describe('queues on simulated tabs', () => {
  for (const seed of isLong ? seedsTo(20) : [1, 3]) {
    it(`lose nothing, repeat nothing and keep keys in order under all faults (seed ${seed})`, async () => {
      const report = await runStorm(seed);
      expect(report.violations).to.deep.equal([]);
      expect(report.counts['stored']).to.be.above(0);
      expect(report.counts['orderedPairs']).to.be.above(0);
      expect(report.counts['faults']).to.be.above(0);
      expect(report.counts['wrongClocks']).to.be.above(0);
      if (isLong) expect(await runStorm(seed)).to.deep.equal(report);
    });
  }

  long(it)('carry a million messages through one lane in bounded space', async () => {
    const samples: Sample[] = [];
    await runManyMessages(1_000_000, sample => samples.push(sample));
    // If deletions were kept, three replicas of 2,000 segments would remain.
    expect(Math.max(...samples.map(({ items }) => items))).to.be.below(3_000);
    expect(Math.max(...samples.map(({ laneBytes }) => laneBytes))).to.be.below(2 ** 20);
  }).timeout(300_000);
});
