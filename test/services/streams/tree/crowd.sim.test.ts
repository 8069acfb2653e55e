import { expect } from 'chai';
import { missedTargets, runCrowd, runSteady } from '../../../../bench/streams/simulated/crowd.ts';
import { isLong } from '../../../support/scale.ts';

/* Crowds on the model of pipes. `npm run bench -- relay-tree` runs many seeds of 1,000 viewers. */

describe('a crowd of viewers', () => {
  it('joins at once, keeps playing under churn, and recovers when half leave', () => {
    const result = isLong ? runCrowd(1, 1_000) : runCrowd(1, 100, 15_000);
    expect(result.departures).to.be.above(5);
    expect(missedTargets(result)).to.eql([]);
    expect(result.uploadRatioMax).to.be.within(0.9, 1);
  });

  it('comes to rest in a steady network', () => {
    const [first, , last] = runSteady(1, isLong ? 200 : 40, [30_000, 60_000, 30_000]);
    expect(first).to.be.above(5);
    expect(last).to.be.at.most(first! / 10);
  });

  it('repeats a seed', () => {
    expect(runCrowd(2, 10, 3_000)).to.eql(runCrowd(2, 10, 3_000));
  });
});
