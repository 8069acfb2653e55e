import { expect } from 'chai';
import { runStorm } from './storm.ts';

describe('a delivery whose contact moves to another network (simulated)', function () {
  this.timeout(600_000);

  it('adds no amount twice (seed 286)', async () => {
    const { violations, counts } = await runStorm(286);
    expect([violations, counts['exactSeeds']]).to.deep.equal([[], 1]);
  });
});
