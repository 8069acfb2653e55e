import { expect } from 'chai';
import { long, seedsTo } from '../support/scale.ts';
import { CONTROLS, without } from './controls.ts';
import { runStorm } from './storm.ts';

/** A few runs; `npm run sim -- snapshots` makes hundreds. */
describe('snapshots of a bank', () => {
  for (const seed of new Set([...seedsTo(21), 3])) {
    it(`are right under all faults (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.deep.equal([]);
      expect(counts['snapshots']).to.be.above(0);
      expect(counts['faults']).to.be.above(0);
    });
  }

  for (const [name, control] of Object.entries(CONTROLS)) {
    long(it)(`are wrong in some run without the step ${name}`, async () => {
      let violation: string | undefined;
      for (let seed = 1; seed <= 30 && violation === undefined; seed++) {
        [violation] = (await without(control, () => runStorm(seed))).violations;
      }
      expect(violation).to.include('a snapshot is wrong');
    });
  }
});
