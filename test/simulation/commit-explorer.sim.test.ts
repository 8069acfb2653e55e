import { expect } from 'chai';
import { exploreCommit } from './explorers/commit-explorer.ts';
import { long } from '../support/scale.ts';

/** Some of the crashes; all of them: `npm run sim -- --explore-commit`. */
describe('a transaction of two items', function () {
  this.timeout(120_000);

  for (const [degree, stride] of [
    [3, 19],
    [4, 41],
  ] as const) {
    const test = degree === 4 ? it : long(it);

    test(`is whole or nothing, whoever crashes behind which step (${degree} replicas)`, () => {
      const report = exploreCommit({ seed: 1, degree, stride });
      expect(report.violations).to.deep.equal([]);
      expect(report.stepCount).to.be.above(40);
      expect(report.committedCount).to.be.above(0);
    });
  }
});
