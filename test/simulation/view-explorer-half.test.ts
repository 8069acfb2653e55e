import { expect } from 'chai';
import { exploreViews, type ViewExploreOptions } from './explorers/view-explorer.ts';
import { CONFIRMATION_SURVIVES, CONFIRMS_AFTER_PROMISE, VIEWS } from './view-defects.ts';
import { long } from '../support/scale.ts';

const HALF = {
  ...VIEWS,
  scenario: 'junior',
  degree: 4,
  goodbyeCount: 1,
  suspicionCount: 1,
} as const;

/**
 * Goal: the senior's half, goodbyes and majorities never choose two views for one epoch. Method: the states of small
 * worlds in which any owner may take half of the cells for vanished. `test/project/mutation/seniors-half.ts` has more defects.
 */
describe("the explorer of view changes, with the senior's half", function () {
  this.timeout(120_000);

  const worlds: [string, Partial<ViewExploreOptions>][] = [
    ['two owners that suspect each other', { goodbyeCount: 0, suspicionCount: 2 }],
    ['two owners, a goodbye and a suspicion', {}],
    ['three owners, a goodbye and a suspicion', { scenario: 'juniors' }],
    ['a host that misses the other owner before its goodbye', { scenario: 'host' }],
    ['a host with a second tab', { scenario: 'witness' }],
    ['a host with a second tab, and a crash', { scenario: 'witness', crashCount: 1 }],
  ];
  for (const [name, options] of worlds) {
    const declare = options.crashCount ? long(it) : it;
    declare(`finds nothing wrong with ${name}`, () => {
      const report = exploreViews({ ...HALF, ...options });
      expect(report.found).to.deep.equal([]);
      expect(report.isExhaustive, `all of ${report.states} states`).to.equal(true);
      expect(report.statesByEpoch.length, 'epochs that came to serve').to.be.at.least(2);
    });
  }

  const planted = [
    ['a confirmation by a peer that has promised', CONFIRMS_AFTER_PROMISE],
    ["a confirmation that survives the senior's restart", CONFIRMATION_SURVIVES],
  ] as const;
  for (const [name, defect] of planted) {
    long(it)(`finds ${name}`, () => {
      expect(exploreViews({ ...HALF, defect }).found[0]?.text).to.match(/^view: epoch 2 is /);
    });
  }
});
