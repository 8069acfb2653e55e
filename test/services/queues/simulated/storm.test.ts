import { expect } from 'chai';
import { isLong, long, seedsTo } from '../../../support/scale.ts';
import type { StormReport } from '../../../support/storm.ts';
import { runManyMessages, type Sample } from './many-messages.ts';
import { runStorm } from './storm.ts';

/** A few runs; `npm run sim -- queues` makes hundreds, and larger ones. */
describe('queues on simulated tabs', () => {
  // Every third seed adds a backlog.
  const seeds = isLong ? seedsTo(20) : [3];
  const reports = new Map<number, Promise<StormReport>>();
  const reportOf = (seed: number): Promise<StormReport> =>
    reports.get(seed) ?? reports.set(seed, runStorm(seed)).get(seed)!;

  for (const seed of seeds) {
    it(`lose nothing, repeat nothing and keep keys in order under all faults (seed ${seed})`, async () => {
      const report = await reportOf(seed);
      expect(report.violations).to.deep.equal([]);
      expect(report.counts['faults']).to.be.above(0);
      expect(report.counts['wrongClocks']).to.be.above(0);
      if (isLong) expect(await runStorm(seed)).to.deep.equal(report);
    });
  }

  // Some plans of faults end each sending tab before its calls do.
  it('store messages of one key from two tabs during the faults, in three of four runs', async () => {
    let count = 0;
    for (const seed of seeds) count += Math.sign((await reportOf(seed)).counts['orderedPairs']!);
    expect(count).to.be.at.least(0.75 * seeds.length);
  });

  long(it)('carry a million messages through one lane in bounded space', async () => {
    const samples: Sample[] = [];
    await runManyMessages(1_000_000, sample => samples.push(sample));
    // If deletions were kept, three replicas of 2,000 segments would remain.
    expect(Math.max(...samples.map(({ items }) => items))).to.be.below(3_000);
    expect(Math.max(...samples.map(({ laneBytes }) => laneBytes))).to.be.below(2 ** 20);
  }).timeout(300_000);
});
