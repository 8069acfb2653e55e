import { expect } from 'chai';
import { isLong, seedsTo } from '../../scale.ts';
import { runManyMessages, type Sample } from './many-messages.ts';
import { runStorm } from './storm.ts';

/** A few runs; `npm run sim:queues` makes hundreds, and larger ones. */
describe('queues on simulated tabs', () => {
  for (const seed of isLong ? seedsTo(20) : [1]) {
    it(`lose nothing, repeat nothing and keep keys in order under all faults (seed ${seed})`, async () => {
      const report = await runStorm(seed);
      expect(report.violations).to.deep.equal([]);
      expect(report.counts['stored']).to.be.above(0);
      expect(report.counts['faults']).to.be.above(0);
      if (isLong) expect(await runStorm(seed)).to.deep.equal(report);
    });
  }

  if (!isLong) return;
  it('store no more after 600,000 messages than after 300,000', async () => {
    const samples: Sample[] = [];
    await runManyMessages(600_000, sample => samples.push(sample));
    const most = (part: Sample[]) => Math.max(...part.map(({ items }) => items));
    expect(most(samples.slice(5))).to.be.below(1.3 * most(samples.slice(0, 5)));
    expect(Math.max(...samples.map(({ laneBytes }) => laneBytes))).to.be.below(2 ** 20);
  }).timeout(300_000);
});
