import { expect } from 'chai';
import { long } from '../../../support/scale.ts';
import { runStorm } from './storm.ts';

/* More seeds: watchers.sim.test.ts, and `npm run sim -- watchers --count 50`. */
describe('a crowd that observes two runs and a join', function () {
  this.timeout(120_000);

  for (const seed of [4, 5]) {
    // Seed 12 in watchers.sim.test.ts has the faults of seed 4, and a crash of an owner.
    const declare = seed === 4 ? long(it) : it;
    declare(`shows only states that existed, and ends current (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['faults']).to.be.at.least(3);
      expect(counts['shownWhileWriting'], 'the writers have frozen the views').to.be.above(18);
    });
  }
});
